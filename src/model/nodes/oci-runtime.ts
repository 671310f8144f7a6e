/** The name under which Docker Engine knows the OCI runtime that connects containers to the cluster's networks; see docs/design/runtimes.md. */
export const OCI_RUNTIME = "tswarm";
