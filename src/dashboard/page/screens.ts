/** The screens by the names of their views: see views/views.ts. */

import type { ComponentType } from "preact";
import { NetworkScreen } from "./network/network-screen.js";
import { HistoryScreen } from "./screens/history.js";
import { IngressScreen } from "./screens/ingress.js";
import { NetworksScreen } from "./screens/networks.js";
import { NodeScreen } from "./screens/node.js";
import { NodesScreen } from "./screens/nodes.js";
import { OverviewScreen } from "./screens/overview.js";
import { ServiceScreen } from "./screens/service.js";
import { ServicesOrStackScreen } from "./screens/stack.js";
import { TaskScreen } from "./screens/task.js";
import { VolumesScreen } from "./screens/volumes.js";
import { TrafficScreen } from "./traffic/traffic-screen.js";

export const SCREENS: Readonly<Record<string, ComponentType>> = {
  overview: OverviewScreen,
  services: ServicesOrStackScreen,
  service: ServiceScreen,
  task: TaskScreen,
  nodes: NodesScreen,
  node: NodeScreen,
  networks: NetworksScreen,
  ingress: IngressScreen,
  volumes: VolumesScreen,
  history: HistoryScreen,
  network: NetworkScreen,
  traffic: TrafficScreen,
};
