// Runs benchmark rows on subjects (the brokers that are measured). Each row is first set up and warmed up on every
// subject. Then the subjects are measured in turn for several rounds. A row that fails is left out, and the reason
// is printed.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { announce, inRounds, progress } from './command.ts'
import { Loader } from './load/loader.ts'
import { measured, NOT_MEASURED } from './load/measure.ts'
import { warmMemory } from './load/warm-memory.ts'
import { warmUpBrokers } from './load/warm-up.ts'
import type { RowResult } from './report.ts'
import type { Subject } from './subjects/subject.ts'
import { type Figures, summaryOf } from './summary.ts'
import { CannotRun, type Measured, NO_WORK, type Nodes, type Row } from './workload.ts'

export interface RunOptions {
  readonly seconds: number
  readonly rounds: number
  /** A fixed warm-up time for each row and subject. A single broker on the JVM warms up 3 times as long, or 9 times as
   *  long before its first row. If null, each subject warms up until its CPU cost has stopped falling. */
  readonly warmSeconds: number | null
  /** The limit of that for the first row of a process. */
  readonly warmLimitSeconds: number
  readonly crashBytes: number
  readonly idleSeconds: number
  /** Size of the file that is written and deleted before each round (load/warm-memory.ts). */
  readonly warmMemoryBytes: number
  /** The directory for the data of the brokers. */
  readonly directory: string
  /** Called before each measured round. */
  readonly onRound?: () => void
}

const VIRTUAL_MACHINE_FACTOR = 3
const COLD_FACTOR = 3
const NOT_STARTED = 'cannot run: the benchmark has not started this broker'

interface Runner {
  readonly subject: Subject
  readonly measure: (seconds: number) => Promise<Measured>
  readonly close: () => Promise<void>
  readonly kill: () => void
  /** What the reader of the results should know about the rounds. */
  readonly notes?: () => string[]
}

/** The processes that have run a row. */
const used = new Set<string>()

/** Returns the notes about the warm-up. */
async function warm(
  row: Row,
  { subject, measure }: Pick<Runner, 'subject' | 'measure'>,
  pids: readonly number[],
  options: RunOptions
): Promise<string[]> {
  if (row.isWarm === true) return []
  const key = `${subject.name} ${pids}`
  const isCold = !subject.isFloor && !used.has(key)
  used.add(key)
  if (options.warmSeconds !== null) {
    const factor = subject.isVirtualMachine ? VIRTUAL_MACHINE_FACTOR * (isCold ? COLD_FACTOR : 1) : 1
    await measure(options.warmSeconds * factor)
    return []
  }
  const measureCost = async () => {
    progress(`${row.name}: ${subject.name} warms up`)
    const result = await measure(1)
    return result.cpuSeconds / result[row.unit]
  }
  return [await warmUpBrokers(pids, measureCost, { isCold, coldLimitSeconds: options.warmLimitSeconds })]
}

/** Writes out what earlier rounds have left in the page cache. Otherwise a subject that syncs would wait for the writes
 *  of one that does not. */
export async function flushFileSystem(directory: string): Promise<void> {
  await promisify(execFile)('sync', ['--file-system', directory]).catch(() => {})
}

async function prepareRound({ directory, warmMemoryBytes }: RunOptions): Promise<void> {
  await flushFileSystem(directory)
  warmMemory(directory, warmMemoryBytes)
}

function liverOf(row: Row, subject: Subject, options: RunOptions): Runner | string {
  const { launch } = subject
  if (launch === null) return subject.isFloor ? '' : NOT_STARTED
  const { directory, idleSeconds, crashBytes, warmMemoryBytes } = options
  const loader = new Loader(text => progress(`${row.name}: ${subject.name}: ${text}`))
  return {
    subject,
    measure: () => loader.live(row.name, { launch, directory, idleSeconds, crashBytes, warmMemoryBytes }),
    close: () => loader.close(),
    kill: () => loader.kill()
  }
}

/** The load of a cluster is sent from this process, because the faults need the processes of the brokers. */
async function clusterRunnerOf(row: Row, subject: Subject, nodes: Nodes, options: RunOptions): Promise<Runner> {
  const notes = () => subject.takeNotes?.() ?? []
  const { fault, throughEvents, onCluster } = row
  if (throughEvents !== undefined) {
    const measure = async () => ({ ...NOT_MEASURED, extra: {}, ...(await throughEvents(nodes)) })
    return { subject, notes, measure, close: async () => {}, kill: () => {} }
  }
  if (fault !== undefined) {
    const measure = async () => ({ ...NO_WORK, ...NOT_MEASURED, seconds: 0, extra: {}, gapsMs: await fault(nodes) })
    return { subject, notes, measure, close: async () => {}, kill: () => {} }
  }
  if (onCluster === undefined) throw new CannotRun('the row is for a single broker')
  const stage = await onCluster(nodes)
  const measure = (seconds: number) => measured(stage, { pids: nodes.pids() }, seconds)
  const warmNotes = await warm(row, { subject, measure }, nodes.pids(), options)
  return {
    subject,
    notes: () => [...warmNotes, ...notes()],
    measure: seconds => prepareRound(options).then(() => measure(seconds)),
    close: () => stage.close(),
    kill: () => {}
  }
}

async function runnerOf(row: Row, subject: Subject, options: RunOptions): Promise<Runner | string> {
  if (subject.nodes !== undefined && row.setUp === undefined) {
    return await subject
      .nodes()
      .then(nodes => clusterRunnerOf(row, subject, nodes, options))
      .catch(reasonOf)
  }
  if (row.live !== undefined) return liverOf(row, subject, options)
  const place = await subject.place(row).catch(reasonOf)
  if (place === null || typeof place === 'string') return place ?? ''
  if (row.secured !== undefined && place.secured === undefined) return NOT_STARTED
  const loader = new Loader(progress)
  try {
    await loader.setUp(row.name, place)
    const measure = (seconds: number) => loader.measure(seconds)
    const warmNotes = await warm(row, { subject, measure }, place.pids, options)
    return {
      subject,
      notes: () => [...warmNotes, ...(subject.takeNotes?.() ?? [])],
      measure: seconds => prepareRound(options).then(() => measure(seconds)),
      close: () => loader.close(),
      kill: () => loader.kill()
    }
  } catch (error) {
    loader.kill()
    return reasonOf(error)
  }
}

function reasonOf(error: unknown): string {
  if (error instanceof CannotRun) return `cannot run: ${error.message}`
  return `failed: ${error instanceof Error ? error.message : error}`
}

export async function runRow(row: Row, subjects: readonly Subject[], options: RunOptions): Promise<RowResult> {
  const notes: string[] = []
  const results = new Map<string, Measured[]>()
  const runners: Runner[] = []
  for (const subject of subjects) {
    progress(`${row.name}: ${subject.name} is made ready`)
    const runner = await runnerOf(row, subject, options)
    if (typeof runner !== 'string') runners.push(runner)
    else if (runner !== '') notes.push(`${subject.name} ${runner}`)
  }
  const rounds = Math.min(options.rounds, row.mostRounds ?? options.rounds)
  if (rounds < options.rounds) notes.push(`cut short: ${rounds} of ${options.rounds} rounds`)
  const failed = new Set<Runner>()
  for (const [runner] of inRounds(rounds, runners, each => `${row.name}: ${each.subject.name}`)) {
    if (failed.has(runner)) continue
    const { name } = runner.subject
    options.onRound?.()
    try {
      const result = await runner.measure(options.seconds)
      results.set(name, [...(results.get(name) ?? []), result])
    } catch (error) {
      failed.add(runner)
      results.delete(name)
      notes.push(`${name} ${reasonOf(error)}`)
      runner.kill()
    }
  }
  for (const runner of runners.filter(each => !failed.has(each))) {
    await runner.close().catch(error => {
      notes.push(`${runner.subject.name}: the topics of the row were not removed: ${(error as Error).message}`)
      runner.kill()
    })
  }
  for (const each of runners) notes.push(...(each.notes?.() ?? []).map(note => `${each.subject.name} ${note}`))
  const figures = new Map<string, Figures>([...results].map(([name, each]) => [name, summaryOf(each)]))
  return { row, figures, notes }
}

/** Runs the rows, and then ends the subjects. */
export async function runRows(
  rows: readonly Row[],
  subjects: readonly Subject[],
  optionsOf: (row: Row) => RunOptions
): Promise<RowResult[]> {
  const results: RowResult[] = []
  try {
    for (const [index, row] of rows.entries()) {
      const result = await runRow(row, subjects, optionsOf(row))
      results.push(result)
      announce(`${row.name} is done, ${index + 1} of ${rows.length}`)
      for (const note of result.notes) process.stderr.write(`  ${row.name}: ${note}\n`)
    }
  } finally {
    for (const each of subjects) await each.end()
  }
  return results
}
