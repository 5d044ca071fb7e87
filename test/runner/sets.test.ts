// The sets are complete and cover the main jobs, and a part passes only if its output and its status say so.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { temporaryDirectory } from '../harness/directories.ts'
import { projectFiles } from '../harness/project.ts'
import { SUITES } from '../interop/suites.ts'
import { missingTool } from '../missing-tools.ts'
import { PARTS, partsOf } from '../parts.ts'
import { FILES, isInSet } from '../sets.ts'
import { filesOf, groupsOf, nameOf } from './files.ts'
import { partOutcomeOf, withSkipsAsFailures } from './part-outcome.ts'
import { Progress } from './progress.ts'

const files = filesOf('test').map(nameOf)

test('each entry of the table names test files', async t => {
  const paths = Object.values(FILES).flat()
  t.strictSame(
    paths.filter(path => !files.some(file => file.startsWith(`test/${path}`))),
    []
  )
})

test('the release set has every suite and every file', async t => {
  const suites = new Set(partsOf('release').flatMap(part => part.suites ?? []))
  t.strictSame([...suites].sort(), SUITES.map(suite => suite.name).sort())
  t.strictSame(
    files.filter(file => !isInSet(file, 'release')),
    []
  )
})

test('a run has each test file once', async t => {
  t.strictSame(
    files.filter(file => isInSet(file, 'short') && isInSet(file, 'ci')),
    []
  )
  t.strictSame(groupsOf(filesOf('test')).flat().sort(), filesOf('test'))
})

test('the main jobs are in the short set, and the promises run before a merge', async t => {
  const outside = (set: 'short' | 'ci', ...paths: string[]): string[] =>
    files.filter(file => paths.some(path => file.startsWith(`test/${path}`)) && !isInSet(file, set))
  const client = ['producer', 'consumer', 'transactions', 'replay/replay'].map(name => `clients/kafkajs/${name}`)
  t.strictSame(outside('short', ...client, 'clients/launch/dev', 'cluster/cluster'), [])
  t.strictSame(outside('ci', 'releases/', 'simulate/applications/'), [])
  const suites = partsOf('ci').flatMap(part => part.suites ?? [])
  t.strictSame(
    ['last-release', 'upgrade', 'readme'].filter(name => !suites.includes(name)),
    []
  )
})

test('the README says which parts a change to each folder needs', async t => {
  const [, table = ''] = /## What to run for a change\n(.*?)\n## /s.exec(readFileSync('test/README.md', 'utf8')) ?? []
  const rows = table.split('\n').filter(line => line.startsWith('| `'))
  const column = (index: number): string[] =>
    rows.flatMap(row => [...row.split('|')[index]!.matchAll(/`(.+?)`/g)].map(match => match[1]!))
  const folders = new Set(projectFiles().flatMap(path => /^[^/]+\//.exec(path) ?? []))
  t.strictSame(
    [...folders].filter(folder => !column(1).includes(folder)),
    []
  )
  t.strictSame(
    column(2).filter(name => !PARTS.some(part => part.name === name)),
    []
  )
})

test('a skipped check fails unless all its tools are excused by name', async t => {
  const failedWith = (reason: string, excused: string[]): number => {
    const outcome = partOutcomeOf('part', [`skip    suite > check: ${reason}`, '0 passed, 0 failed'], 0, true)
    return withSkipsAsFailures(outcome, excused).failed
  }
  t.equal(failedWith(missingTool('kcat'), []), 1)
  t.equal(failedWith(missingTool('kcat'), ['kafka']), 1)
  t.equal(failedWith(missingTool('kcat', 'a hint, with a comma'), ['kcat']), 0)
  t.equal(failedWith(missingTool(['helm', 'etcd']), ['helm']), 1)
  t.equal(failedWith(missingTool(['helm', 'etcd']), ['etcd', 'helm']), 0)
  t.equal(failedWith('kcat is too slow', ['kcat']), 1)
})

test('a run resumes only behind parts that passed with the same files and excuses', async t => {
  const directory = temporaryDirectory()
  const source = join(directory, 'source.ts')
  const progress = (...excused: string[]): Progress => new Progress(directory, [source], excused)
  const result = { name: 'lint', passed: 1, failed: 0, failures: [], skips: [], seconds: 2, cpuSeconds: 3 }
  writeFileSync(source, 'first')
  progress('kcat').record(result)
  t.strictSame(progress('kcat').passedEarlier('lint'), result)
  t.equal(progress('kcat').passedEarlier('types'), undefined)
  t.equal(progress().passedEarlier('lint'), undefined)
  writeFileSync(source, 'second')
  t.equal(progress('kcat').passedEarlier('lint'), undefined)
  progress().record(result)
  progress().record({ ...result, failed: 1 })
  t.equal(progress().passedEarlier('lint'), undefined)
})

test('a part fails by its counts or its status, or if it has run nothing', async t => {
  const countsOf = (lines: string[], status: number | null, hasCounts = true): number[] => {
    const { passed, failed } = partOutcomeOf('part', lines, status, hasCounts)
    return [passed, failed]
  }
  t.strictSame(countsOf(['1 passed, 1 failed', '5 passed, 0 failed'], 0), [5, 0])
  t.strictSame(countsOf(['5 passed, 2 failed'], 0), [5, 2])
  t.strictSame(countsOf(['5 passed, 0 failed'], null), [5, 1])
  t.strictSame(countsOf(['0 passed, 0 failed'], 0), [0, 1])
  t.strictSame(countsOf([], 0), [0, 1])
  t.strictSame(countsOf(['skip    all: no tool'], 0), [0, 0])
  t.strictSame(countsOf([], 0, false), [1, 0])
  t.strictSame(countsOf([], 1, false), [0, 1])
  t.strictSame(partOutcomeOf('part', ['a', 'FAILED  b', '  c', '0 passed, 1 failed'], 1, true).failures, [
    'FAILED  b',
    '  c'
  ])
})
