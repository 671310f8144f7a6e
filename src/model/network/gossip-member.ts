/** Docker names a member of the gossip group by twelve random hex digits at each start. Our members go by their node ids, which are longer. */
export function isDockerMember(name: string): boolean {
  return /^[0-9a-f]{12}$/.test(name);
}
