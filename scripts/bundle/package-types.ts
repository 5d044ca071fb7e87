// Writes the declaration files that `exports` of package.json names, and those that they import.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { reachableFrom } from '../release/declarations.ts'
import { DUAL_ENTRIES } from './dual-entries.ts'
import { BIN, BUILD, ROOT, writeIfChanged } from './places.ts'

/** Written last. New bundles delete all declarations, so if this file exists, they are complete and up to date. */
const LAST_FILE = join(BIN, 'register.d.cts')
const require = createRequire(join(ROOT, 'package.json'))

/** Adds the declarations to a build that lacks them. The compiler writes three times as many files as the package's types
 *  reach, so it gets a temporary directory. */
export function ensureDeclarations(): void {
  if (existsSync(LAST_FILE)) return
  const all = mkdtempSync(join(tmpdir(), 'moldau-types-'))
  try {
    compileInto(all)
    mkdirSync(join(all, 'bin'))
    writeKafkajsTypes(all)
    writeTypesForRequire(all)
    const entries = JSON.stringify(require('./package.json').exports).match(/(?<="\.\/build\/)[^"]+\.d\.c?ts/g) ?? []
    const compiled = entries.filter(path => join(BUILD, path) !== LAST_FILE).map(path => join(all, path))
    for (const path of reachableFrom(compiled))
      writeIfChanged(join(BUILD, relative(all, path)), readFileSync(path, 'utf8'))
    writeIfChanged(LAST_FILE, 'export {}\n')
  } finally {
    rmSync(all, { recursive: true, force: true, maxRetries: 5 })
  }
}

function compileInto(directory: string): void {
  const typescript = require.resolve('typescript/package.json')
  const tsc = join(dirname(typescript), require(typescript).bin.tsc)
  const project = join(import.meta.dirname, 'tsconfig.declarations.json')
  execFileSync(process.execPath, [tsc, '-p', project, '--outDir', directory], { cwd: ROOT, stdio: 'inherit' })
}

/** One file, because a CommonJS module cannot import the types of an ES module before TypeScript 5.3. */
function writeKafkajsTypes(directory: string): void {
  const read = (name: string): string => readFileSync(join(directory, `clients/kafkajs/${name}.d.ts`), 'utf8')
  const types = read('types').replace(/^.* from '\.\/[\w-]+\.[jt]s';\r?\n/gm, '')
  writeFileSync(join(directory, 'bin', 'kafkajs.d.cts'), types + read('options') + read('replay-types'))
}

function writeTypesForRequire(directory: string): void {
  for (const { name, typesFrom, functions } of DUAL_ENTRIES) {
    const from = `from '../${typesFrom}' with { 'resolution-mode': 'import' }`
    const declarations = functions.map(each => `export declare const ${each}: typeof library.${each}`)
    const lines = [`import type * as library ${from}`, `export type * ${from}`, ...declarations]
    writeFileSync(join(directory, 'bin', `${name}.d.cts`), `${lines.join('\n')}\n`)
  }
}
