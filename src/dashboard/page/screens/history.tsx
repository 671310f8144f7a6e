import { History } from "../components/events.js";
import { PageHeader } from "../components/layout.js";

export function HistoryScreen() {
  return (
    <>
      <PageHeader title="History" detail="Who changed what, and what the cluster did and why" />
      <History />
    </>
  );
}
