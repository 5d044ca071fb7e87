#!/usr/bin/env node
// The command `moldau` of the package. In a clone, the first call builds the program. This file is checked in rather
// than built, because installing from git with npm's scripts disabled leaves no build. The command then still exists
// and can say what is missing.
require('./check-node.cjs')
const { existsSync } = require('node:fs')
const { join } = require('node:path')

const program = join(__dirname, '..', 'build', 'bin', 'moldau.cjs')
// This file exists only in a clone, not in the published package.
const build = join(__dirname, 'run-build.cjs')
if (!existsSync(program) && existsSync(build)) {
  const { spawnSync } = require('node:child_process')
  // The build's output goes to standard error, because standard output is reserved for the results of the command.
  const { status } = spawnSync(process.execPath, [build], { stdio: ['ignore', 2, 2] })
  if (status !== 0) process.exit(1)
}
if (existsSync(program)) require(program)
else {
  process.stderr.write(
    'moldau: this installation was not built, since npm was told to run no scripts (ignore-scripts).\n' +
      'Install it again with --ignore-scripts=false, or from a file that `npm pack` made.\n'
  )
  process.exitCode = 1
}
