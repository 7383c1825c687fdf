"""kvorum schema, and the commands of the manual's page."""
import json

import pytest
from needs import need
from page import PAGE, Procedure
from registries import record

FILES = {"a.avsc": json.dumps(record("a"), indent=2),
         "a.proto": 'syntax = "proto3";\n// An order.\nmessage Order {\n  string a = 1;\n}\n',
         "a.json": json.dumps({"type": "object", "properties": {"a": {"type": "string"}}}, indent=2)}


class Section(Procedure):
    page = PAGE.with_name("schema-registry.md")


@pytest.mark.layouts(["separate-mtls"])
def test_the_first_steps_of_the_manual(new_registry):
    section = Section(new_registry().cluster, "Registering and checking", user="app")
    for part in "echo", "schema add", "schema config", "sed":
        section.run(part)
    verdict = section.run("schema check", code=10).out
    assert all(word in verdict for word in ("incompatible", "FULL", "Order.id", "TYPE_MISMATCH"))
    assert json.loads(section.run("schema get").out)["fields"] == [{"name": "id", "type": "long"}]
    assert "Order.id" in section.run("schema add", code=1).err


def test_the_manual_copies_a_registry_through_the_api(new_registry):
    need("need_packages curl jq")
    old, new = new_registry(1), new_registry(1)
    old.register("z/money", record("a", name="Money"))
    old.register("a-value", record({"name": "price", "type": "Money"}), references=[{"name": "Money", "subject": "z/money", "version": 1}])
    old.register("z/money", record("a", "b", name="Money"))
    old.register("p", FILES["a.proto"], "PROTOBUF")
    schemas = old.ok("GET", "/schemas")
    old.ok("DELETE", "/subjects/p")
    Section(new.cluster, "Moving from another registry", {"http://OLD:8081": old.url(), "http://NEW:8081": new.url()}).run_rest()
    assert new.ok("GET", "/schemas") == schemas
    assert new.register("next", '"int"') > max(s["id"] for s in schemas)


@pytest.mark.parametrize("name", FILES)
def test_a_file_from_windows_or_from_get_is_the_same_schema(registry, tmp_path, name):
    file = tmp_path / name
    file.write_text(FILES[name])
    assert "no versions" in registry.admin("schema", "check", name, str(file))
    added = registry.admin.json("schema", "add", name, str(file))
    assert (added["status"], added["version"]) == ("added", 1)
    printed = registry.admin("schema", "get", "--id", str(added["id"]))
    for text in "\ufeff" + FILES[name].replace("\n", "\r\n"), FILES[name].replace("\n", "\r"), printed:
        file.write_text(text)
        assert registry.admin.json("schema", "add", name, str(file)) == added | {"status": "exists"}
        assert registry.admin.json("schema", "add", f"copy-{name}", str(file))["id"] == added["id"]
        assert registry.admin.json("schema", "check", name, str(file))["version"] == 1


def test_references_and_deletions(registry):
    admin = registry.admin
    registry.register("shop:money", record("a", name="Money"))
    for version in "", ":1":
        admin("schema", "add", "cart", "-", "--reference", f"Money=shop:money{version}", lines=[json.dumps(record({"name": "sum", "type": "Money"}))])
    cart = admin.json("schema", "get", "cart")
    assert (cart["version"], cart["references"]) == (1, [{"name": "Money", "subject": "shop:money", "version": 1}])
    admin("schema", "rm", "shop:money", "--yes", code=1)
    assert "--yes" in admin("schema", "rm", "cart", code=2)
    assert admin.json("schema", "rm", "cart", "--dry-run")["status"] == "planned"
    assert "without --permanent" in admin("schema", "rm", "cart", "--permanent", "--yes", code=1)
    assert ["cart", "1", str(cart["id"]), "AVRO"] in map(str.split, admin("schema", "ls").splitlines())
    assert "deleted 1 version" in admin("schema", "rm", "cart", "--version", "1", "--yes")
    admin("schema", "ls", "cart", code=3)
    assert [s["deleted"] for s in admin.json("schema", "ls", "cart", "--deleted")["schemas"]] == [True]
    admin("schema", "get", "--id", str(cart["id"]))
    assert admin.json("schema", "rm", "cart", "--permanent", "--yes")["status"] == "erased"
    admin("schema", "get", "--id", str(cart["id"]), code=3)


def test_settings_show_their_source(registry):
    def config(*flags):
        return [(s["value"], s["source"]) for s in registry.admin.json("schema", "config", "set", *flags)["settings"]]
    assert config("--compatibility", "none", "--mode", "readonly") == [("NONE", "subject"), ("READONLY", "subject")]
    assert config("--compatibility", "default", "--mode", "default") == [("BACKWARD", "default"), ("READWRITE", "default")]


def test_mistakes_exit_with_2(registry, tmp_path):
    for words, text, message in [
            ("get", "", "--id"), ("get s --id 1", "", "--id"), (f"add s {tmp_path}/absent.avsc", "", "cannot read"),
            ("add s -", '{"type": "string"}', "--type"), ("add s - --type xml", "{}", "--type"), ("check s - --type avro", "{", "Invalid schema"),
            ("add s - --type avro --reference A=absent", '"A"', "absent"), ("config s --compatibility most", "", "FULL_TRANSITIVE"),
            ("config s --mode off", "", "READONLY"), ("add s -", '{"type": "object",\n}', ":2: invalid JSON")]:
        assert message in registry.admin("schema", *words.split(), lines=[text], code=2)
