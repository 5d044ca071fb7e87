// Starts build.ts with the same arguments. This file is JavaScript, because an old Node.js cannot load TypeScript, and
// would print a stack trace instead of the required version.
require('./check-node.cjs')
const { readFileSync } = require('node:fs')
const { registerHooks, stripTypeScriptTypes } = require('node:module')
const { sep } = require('node:path')

// Node.js strips no types below node_modules, where a package manager may keep the clone that it installs from.
if (__dirname.split(sep).includes('node_modules')) {
  registerHooks({
    load(url, context, next) {
      if (!url.endsWith('.ts')) return next(url, context)
      return { format: 'module', source: stripTypeScriptTypes(readFileSync(new URL(url), 'utf8')), shortCircuit: true }
    }
  })
}
require('./build.ts')
