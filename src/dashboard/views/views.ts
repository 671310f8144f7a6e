/** The views by the names that a route's `view` has. The page has a screen for each: see page/screens.ts. */

import { historyView } from "./history.js";
import { ingressView } from "./ingress.js";
import { networkView } from "./network/network-view.js";
import { networksView } from "./networks.js";
import { nodesView, nodeView } from "./nodes.js";
import { overviewView } from "./overview.js";
import { SHELL_PART } from "./problems.js";
import { serviceView } from "./service.js";
import { servicesView } from "./services.js";
import { taskView } from "./task.js";
import { trafficView } from "./traffic/traffic-view.js";
import type { View } from "./view.js";
import { volumesView } from "./volumes.js";

const ALL: Readonly<Record<string, View>> = {
  overview: overviewView,
  services: servicesView,
  service: serviceView,
  task: taskView,
  nodes: nodesView,
  node: nodeView,
  networks: networksView,
  ingress: ingressView,
  volumes: volumesView,
  history: historyView,
  network: networkView,
  traffic: trafficView,
};

export const VIEWS: Readonly<Record<string, View>> = Object.fromEntries(
  Object.entries(ALL).map(([name, view]): [string, View] => [name, (route) => ({ ...view(route), shell: SHELL_PART })]),
);
