// Checks that every name in the lists of the releases still exists, and writes the lists of a release candidate.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Test } from 'tap'
import type { Release } from '../../interop/frame/cache.ts'
import { ALL_RELEASES, CANDIDATE, folderOf, releasedFiles } from '../released-files.ts'
import { linesOf } from '../shell.ts'

/** Fields whose presence or type depends on the moment of the request. */
const VOLATILE_FIELD = /^cluster: \.findings\[|\.lagSeries\.|(advice|behindMs|[aA]g[eo]Ms|lagMs|sourceEndOffset) /

const namesIn = (path: string): string[] => linesOf(readFileSync(path, 'utf8'))

/** `list` is the name of a file in the folders `names`. The `required` releases must have that file. */
export function checkNames(t: Test, list: string, found: Iterable<string>, ...required: Release[]): void {
  const current = new Set(found)
  for (const { release, path } of releasedFiles(`names/${list}.txt`, ...required)) {
    if (CANDIDATE && process.env.UPDATE === '1') write(path, newNames(list, [...current]))
    const missing = namesIn(path).filter(name => !current.has(name))
    t.strictSame(missing, [], `no name in ${release}/names/${list}.txt is missing`)
  }
}

function write(path: string, names: readonly string[]): void {
  mkdirSync(dirname(path), { recursive: true })
  const lines = names.toSorted().map(name => `${name}\n`)
  writeFileSync(path, lines.join(''))
}

function newNames(list: string, current: readonly string[]): string[] {
  const kind = list.replace(/-[\d.]+$/, '')
  const released = ALL_RELEASES.flatMap(release => {
    const folder = join(folderOf(release), 'names')
    const files = readdirSync(folder).filter(file => file.startsWith(kind))
    return files.flatMap(file => namesIn(join(folder, file)))
  })
  const added = current.filter(name => !released.includes(name))
  if (kind !== 'fields' && kind !== 'metrics') return added
  const stable = added.filter(name => !VOLATILE_FIELD.test(name))
  const all = [...released, ...stable]
  return stable.filter(name => !all.some(other => implies(other, name)))
}

/** For example, `.topics[].name string` implies `.topics`. */
function implies(longer: string, name: string): boolean {
  return longer.startsWith(name) && /^[ .[]/.test(longer.slice(name.length))
}
