// Finds the test files, and decides which of them share a process.
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join, relative, resolve, sep } from 'node:path'
import { PROJECT } from '../harness/directories.ts'
import { withSlashes } from '../systems.ts'

const TESTS = join(PROJECT, 'test', sep)
/** Loading tap and the broker takes 1.5 s of processor time, and the code runs slowly at first. More files in one
 *  process would leave cores unused at the end of a run. */
const FILES_IN_ONE_PROCESS = 32
/** These take the longest, so they start first and in smaller groups. */
const SLOW_FILES = /^test\/(releases|simulate)\//
const SLOW_FILES_IN_ONE_PROCESS = 12
const IMPORT = /(?:^(?:import|export) (?!type )[^'"\n]*|^\} from |\bimport\()['"](\.[^'"\n]+\.ts)['"]/gm
const RUNS_ALONE = /^\/\/ Runs alone: /m

/** Returns the test files that a path names or contains. */
export function filesOf(given: string): string[] {
  const path = resolve(given)
  if (!existsSync(path)) throw new Error(`${given} has no tests`)
  const all = statSync(path).isFile()
    ? [path]
    : readdirSync(path, { recursive: true, encoding: 'utf8' }).map(name => join(path, name))
  const files = all.filter(file => file.endsWith('.test.ts')).sort()
  if (files.length === 0) throw new Error(`${given} has no tests`)
  return files
}

/** The path from the root of the project. */
export function nameOf(file: string): string {
  return withSlashes(file.startsWith(TESTS) ? relative(PROJECT, file) : file)
}

/** The groups depend only on the list of files, so a failure that needs the files before it can be repeated. */
export function groupsOf(files: readonly string[]): string[][] {
  const alone = files.filter(file => mentions(file, RUNS_ALONE))
  const shared = files.filter(file => !alone.includes(file))
  const slow = shared.filter(file => SLOW_FILES.test(nameOf(file)))
  const quick = shared.filter(file => !slow.includes(file))
  return [...chunksOf(slow, SLOW_FILES_IN_ONE_PROCESS), ...chunksOf(quick, FILES_IN_ONE_PROCESS), ...chunksOf(alone, 1)]
}

function chunksOf(files: readonly string[], size: number): string[][] {
  return Array.from({ length: Math.ceil(files.length / size) }, (_, index) =>
    files.slice(index * size, (index + 1) * size)
  )
}

export function usesFastCheck(file: string): boolean {
  return mentions(file, /from ['"]fast-check['"]/)
}

export function usesSeed(file: string): boolean {
  return usesFastCheck(file) || mentions(file, /env\.TEST_SEED/)
}

const texts = new Map<string, string>()

/** Searches the file, and the modules of test/ that it imports, directly or through others. */
function mentions(file: string, pattern: RegExp): boolean {
  const modules = new Set([file])
  for (const module of modules) {
    const text = texts.get(module) ?? readFileSync(module, 'utf8')
    texts.set(module, text)
    if (pattern.test(text)) return true
    for (const [, specifier] of text.matchAll(IMPORT)) {
      const imported = resolve(dirname(module), specifier!)
      if (imported.startsWith(TESTS) && existsSync(imported)) modules.add(imported)
    }
  }
  return false
}
