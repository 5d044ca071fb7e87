// What the runner prints and stores: a line for each file, then the dearest files, the skipped tests and the failures.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { ONLY_IN_LONG_FORM } from '../form.ts'
import type { Ended, Outcome } from './outcome.ts'

export interface Result extends Outcome {
  readonly name: string
  readonly seconds: number
  readonly cpuSeconds: number
  /** The files that have run in the same process before this one. */
  readonly after: readonly string[]
}

/** Further files that fail show only their last lines. */
const FAILURES_IN_FULL = 10
const DEAREST = 10

const column = (seconds: number): string => `${seconds.toFixed(1).padStart(5)} s`

export function printResult({ name, passed, failed, skips, seconds, cpuSeconds }: Result): void {
  const counts = Object.entries({ passed, failed, skipped: skips.length }).filter(([, count]) => count > 0)
  const text = counts.map(([word, count]) => `${count} ${word}`).join(', ')
  console.log(`${failed > 0 ? 'FAIL' : 'ok  '} ${column(seconds)} ${column(cpuSeconds)} CPU  ${name}: ${text}`)
}

export function printDearest(results: readonly Result[]): void {
  if (results.length <= DEAREST) return
  console.log('\nMost processor time:')
  const dearest = [...results].sort((a, b) => b.cpuSeconds - a.cpuSeconds).slice(0, DEAREST)
  for (const { name, cpuSeconds } of dearest) console.log(`${column(cpuSeconds)}  ${name}`)
}

export function printSkips(results: readonly Result[]): void {
  const skips = results.flatMap(({ name, skips }) => skips.map(skip => ({ file: name, ...skip })))
  const listed = skips.filter(({ reason }) => reason !== ONLY_IN_LONG_FORM)
  if (listed.length > 0) console.log()
  for (const { file, name, reason } of listed) console.log(`skip    ${file} > ${name}: ${reason}`)
  if (skips.length > listed.length)
    console.log(`\nTests that run ${ONLY_IN_LONG_FORM}: ${skips.length - listed.length}`)
}

/** `flags` repeat the form and the seed of this run. */
export function printFailures(results: readonly Result[], folder: string, flags: string): void {
  for (const [index, { name, details, after }] of results.filter(({ failed }) => failed > 0).entries()) {
    console.log(`\nFAILED  ${name}`)
    for (const line of index < FAILURES_IN_FULL ? details : details.slice(-3)) console.log(`  ${line}`)
    console.log(`  all output: ${relative('.', outputFile(folder, name))}`)
    console.log(`  again: npm test -- ${flags} ${[...after, name].join(' ')}`)
  }
}

const outputFile = (folder: string, name: string): string =>
  join(folder, `${name.replace(/\W+/g, '-').slice(-100)}.txt`)

/** A failure may not come again, so nothing of it is thrown away. */
export function storeFailure(folder: string, name: string, { output, log }: Ended): void {
  mkdirSync(folder, { recursive: true })
  writeFileSync(outputFile(folder, name), `${output}\n${log}`)
}

export function storeResults(folder: string, results: readonly Result[]): void {
  const files = results.map(({ name, seconds, cpuSeconds, failed, tests }) => ({
    name,
    seconds,
    cpuSeconds,
    failed,
    tests
  }))
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'files.json'), `${JSON.stringify(files, null, 1)}\n`)
}
