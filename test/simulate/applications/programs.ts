// The files that simulated processes load. Each process gets its own copy, which must be CommonJS.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { buildSync } from 'esbuild'
import { directoryInProject, PROJECT } from '../../harness/directories.ts'

const SOURCES = {
  'moldau/kafkajs': 'clients/kafkajs/index.ts',
  'moldau/queue': 'clients/queue/index.ts',
  consume: 'clients/commands/records/consume.ts'
} as const

export type Program = keyof typeof SOURCES

/** A command has a terminal and signals. Its packages keep no time, so all processes share them. */
const COMMAND_BANNER = `process = Object.assign(require('node:process'), process)
const packages = require('node:module').createRequire(__filename)
require = (own => name => (name.startsWith('node:') ? own : packages)(name))(require)`

const bundles = new Map<string, string>()

/** `tree` is the project, or a copy of its sources with a planted bug. The project's build has
 *  the libraries as users get them. */
export function fileOf(program: Program, tree = PROJECT): string {
  if (tree === PROJECT && program !== 'consume') return program
  const source = join(tree, SOURCES[program])
  if (bundles.has(source)) return bundles.get(source)!
  const outfile = join(directoryInProject(), 'program.cjs')
  buildSync({
    entryPoints: [source],
    outfile,
    bundle: true,
    format: 'cjs',
    platform: 'node',
    packages: 'external',
    define: { 'import.meta.url': JSON.stringify(pathToFileURL(source).href) },
    banner: { js: `'use strict'\n${program === 'consume' ? COMMAND_BANNER : ''}` },
    logLevel: 'error'
  })
  bundles.set(source, outfile)
  return outfile
}
