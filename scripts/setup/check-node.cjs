// Stops an installation or a program on a Node.js that is too old. This file must parse on Node.js 12, which Ubuntu
// 22.04 has. scripts/bundle.ts copies the function into the programs' starters, so it uses nothing outside of itself.

/** @param {string} program the name with which the message begins */
function checkNode(program) {
  if (Number.parseInt(process.versions.node, 10) >= 26) return;
  console.error(`${program}: Node.js ${process.versions.node} is too old
  tswarm needs Node.js 26 or later.
  Install the LTS version from https://nodejs.org/en/download, and try again.
  The package nodejs of Debian and of Ubuntu is too old.`);
  process.exit(1);
}

module.exports = checkNode;
if (require.main === module) checkNode("tswarm");
