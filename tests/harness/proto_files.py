"""A generated Protobuf file, as the source that a build registers and as the class that an application has."""
from dataclasses import dataclass


@dataclass(frozen=True)
class ProtoFile:
    """One message, with a string field for each number and a field for the message of each import."""
    name: str
    numbers: range
    imports: tuple = ()
    comment_bytes: int = 0

    @property
    def path(self):
        return f"{self.name}.proto"

    def source(self):
        return "\n".join(['syntax = "proto3";', *(f'import "{other.path}";' for other in self.imports), "// " + "x" * self.comment_bytes,
                          f"message {self.name} {{", f"  {self.name} parent = 1;",
                          *(f"  {other.name} part_{n} = {n};" for n, other in enumerate(self.imports, 2)),
                          *(f"  string field_{n} = {1000 + n};" for n in self.numbers), "}", ""])

    def add_to(self, pool):
        from google.protobuf.descriptor_pb2 import FileDescriptorProto
        for other in self.imports:
            other.add_to(pool)
        fields = [{"name": f"part_{n}" if n > 1 else "parent", "number": n, "type": "TYPE_MESSAGE", "type_name": f".{other.name}"}
                  for n, other in enumerate([self, *self.imports], 1)]
        fields += [{"name": f"field_{n}", "number": 1000 + n, "type": "TYPE_STRING"} for n in self.numbers]
        file = FileDescriptorProto(name=self.path, syntax="proto3", dependency=[other.path for other in self.imports],
                                   message_type=[{"name": self.name, "field": [field | {"label": "LABEL_OPTIONAL"} for field in fields]}])
        return pool.AddSerializedFile(file.SerializeToString())

    def message_class(self):
        from google.protobuf import descriptor_pool, message_factory
        return message_factory.GetMessageClass(self.add_to(descriptor_pool.DescriptorPool()).message_types_by_name[self.name])
