# deploy/secure-cluster adds this file on hosts with IPv6, for clients that resolve localhost to ::1.
services:
  kvorum-1: {ports: ["${KVORUM_BIND_2:-[::1]}:${KVORUM_PORT_1:-19092}:19092"]}
  kvorum-2: {ports: ["${KVORUM_BIND_2:-[::1]}:${KVORUM_PORT_2:-29092}:19092"]}
  kvorum-3: {ports: ["${KVORUM_BIND_2:-[::1]}:${KVORUM_PORT_3:-39092}:19092"]}
