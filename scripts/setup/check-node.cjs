// Stops an installation or a program on a Node.js that is too old. This file must parse on Node.js 12, which Ubuntu
// 22.04 has. scripts/bundle.ts copies the function into the programs' starters, so it uses nothing outside of itself.

/** @param {string} program the name with which the message begins */
function checkNode(program) {
  const [major, minor] = process.versions.node.split(".").map(Number);
  // Versions 21.0 to 22.1 lack zlib.crc32().
  if ((major === 20 && minor >= 19) || (major === 22 && minor >= 2) || major > 22) return;
  const needed = major > 20 ? "22.2" : "20.19";
  console.error(`${program}: Node.js ${process.versions.node} is too old
  tswarm needs Node.js ${needed} or later.
  Install the LTS version from https://nodejs.org/en/download, and try again.
  The package nodejs of Debian 12 and of Ubuntu 24.04 is too old.`);
  process.exit(1);
}

module.exports = checkNode;
if (require.main === module) checkNode("tswarm");
