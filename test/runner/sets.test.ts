// The table of the sets names only what exists, and a part of CI passes only if its output and its status say so.
import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { SUITES } from '../interop/suites.ts'
import { CI_SUITES, FILES, PARTS } from '../sets.ts'
import { filesOf, nameOf } from './files.ts'
import { partOutcomeOf } from './part-outcome.ts'

test('each entry of the table names test files or a suite', async t => {
  const files = filesOf('test').map(nameOf)
  const paths = Object.values(FILES).flat()
  t.strictSame(
    paths.filter(path => !files.some(file => file.startsWith(`test/${path}`))),
    []
  )
  t.strictSame(
    CI_SUITES.filter(name => !SUITES.some(suite => suite.name === name)),
    []
  )
})

test('the hosted workflow runs each part of the full set', async t => {
  const [, listed = ''] = /^ +parts:\s+\[([^\]]*)\]/m.exec(readFileSync('.github/workflows/test.yml', 'utf8')) ?? []
  const full = PARTS.filter(({ sets }) => sets.includes('full')).map(({ name }) => name)
  t.strictSame(listed.match(/[\w-]+/g)?.sort(), full.sort())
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
