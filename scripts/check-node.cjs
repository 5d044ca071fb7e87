// Ends the process with one line if Node.js is older than package.json requires. npm only warns about that, and a service
// often finds another Node.js than the shell did. Old versions must be able to parse this file and those that load it.
const required = parseInt(require('../package.json').engines.node.replace('>=', ''), 10)
// Bun and Deno report the version of Node.js that they imitate.
const { node, bun, deno } = process.versions
if (parseInt(node, 10) < required && !bun && !deno) {
  process.stderr.write(`moldau requires Node.js ${required} or later, but this is Node.js ${node}\n`)
  process.exit(1)
}
