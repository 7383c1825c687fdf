"""Translate a StatefulSet into a compose file with the names, environment and volumes that its pods would get."""

import re

import yaml

NAMESPACE = "shop"


def environment(container, pod_name):
    fields = {"metadata.name": pod_name, "metadata.namespace": NAMESPACE}
    # Kubernetes injects these by default when a Service is named "kafka", so a manifest has to work with them.
    env = {"KAFKA_PORT": "tcp://127.0.0.1:9092", "KAFKA_SERVICE_HOST": "127.0.0.1", "KAFKA_SERVICE_PORT": "9092"}
    for item in container["env"]:
        value = item.get("value") or fields[item["valueFrom"]["fieldRef"]["fieldPath"]]
        env[item["name"]] = re.sub(r"\$\((\w+)\)", lambda match: env[match[1]], value)
    return env


def to_compose(manifest, image):
    [statefulset] = [item for item in yaml.safe_load_all(manifest) if item["kind"] == "StatefulSet"]
    spec = statefulset["spec"]
    pod = spec["template"]["spec"]
    [container] = pod["containers"]
    [mount] = container["volumeMounts"]
    ordinals = {f"{statefulset['metadata']['name']}-{i}": i for i in range(spec["replicas"])}
    ready = " ".join(container["readinessProbe"]["exec"]["command"])
    # The kubelet addresses a pod by its IP address.
    live = "wget -qO- http://$$(hostname -i):{port}{path}".format(**container["livenessProbe"]["httpGet"])
    probe = ["sh", "-c", f"{ready} && {live}"]
    services = {
        name: {
            "image": image,
            "hostname": name,
            "networks": {"default": {"aliases": [f"{name}.{spec['serviceName']}.{NAMESPACE}.svc.cluster.local"]}},
            "user": str(pod["securityContext"]["runAsUser"]),
            "read_only": container["securityContext"]["readOnlyRootFilesystem"],
            "entrypoint": [word.replace("$", "$$") for word in container["command"]],
            "environment": environment(container, name),
            "volumes": [f"{name}:{mount['mountPath']}"],
            "healthcheck": {"test": ["CMD", *probe], "interval": "1s", "retries": 60},
        }
        for name in ordinals
    }
    volumes = {name: {} for name in ordinals}
    return yaml.safe_dump({"x-expect": {"brokers": ordinals}, "services": services, "volumes": volumes})
