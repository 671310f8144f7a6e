/** The walkthrough of each guide, by the name of its page. Chapters that need different clusters have one each, as PAGE#CHAPTER. */
import type { Skip, Walkthrough } from "../walkthrough.js";
import { FAILOVER, FIRST_CLUSTER, OPERATIONS, RAFT, SECURITY, UPGRADE } from "./cluster.js";
import { BACKUP, VOLUMES } from "./data.js";
import { DOCKER, MIGRATE } from "./docker.js";
import { MAINTENANCE } from "./maintenance.js";
import { MONITORING } from "./monitoring.js";
import { REPLICATION } from "./replication.js";
import { SECOND_DAY } from "./second-day.js";
import { CONTAINERS, IMAGES, PRE_START, SCHEDULES, STACKS } from "./services.js";
import { INGRESS, LARGER_NETWORKS, NETWORKING, ROUTES } from "./traffic.js";

/** A guide that continues another one comes right after it. */
export const WALKTHROUGHS: Readonly<Record<string, Walkthrough>> = {
  "first-cluster": FIRST_CLUSTER,
  "services#Your own images": IMAGES,
  "second-day": SECOND_DAY,
  "containers#Containers and processes": CONTAINERS,
  stacks: STACKS,
  "networking#Ports, names and connections": NETWORKING,
  "networking#Larger networks": LARGER_NETWORKS,
  "ingress#Sites and certificates": INGRESS,
  "ingress#Routes and logins": ROUTES,
  volumes: VOLUMES,
  backup: BACKUP,
  "pre-start": PRE_START,
  "services#Scheduled jobs": SCHEDULES,
  "services#Updates and scaling": OPERATIONS,
  "cluster#Host maintenance": MAINTENANCE,
  monitoring: MONITORING,
  "cluster#Failover": FAILOVER,
  replication: REPLICATION,
  "cluster#Managers": RAFT,
  security: SECURITY,
  upgrade: UPGRADE,
  "containers#Docker's own tools": DOCKER,
  migrate: MIGRATE,
};

export const SKIPPED_GUIDES: Readonly<Record<string, Skip>> = {
  "first-application": { reason: "another test runs all its commands, under load", test: "https/first-application" },
  compose: { reason: "it needs Compose, and a folder that only one host has", test: "up/guide" },
  "networking#Serve IPv6 clients": { reason: "it needs hosts with IPv6", test: "cluster/native-ports" },
  "networking#Give a task an address in the LAN": {
    reason: "it needs the reader's LAN and image",
    test: "cluster/lan-networks",
  },
  "networking#VPNs and floating addresses": {
    reason: "its image needs Debian's programs",
    test: "cluster/network-recipes",
  },
};
