// The process that sends the requests of the benchmark. It receives one command (an "order") at a time, which names a
// benchmark row and the broker to measure.

import { freePort } from '../../../clients/launch/processes/free-ports.ts'
import { CLUSTER_LOADS } from '../rows/cluster.ts'
import { ALIASES, ROWS } from '../rows/index.ts'
import { freshDirectory, type Launch, livesOf } from '../subjects/launch.ts'
import { CannotRun, type Measured, type Row, type Scene, type Stage } from '../workload.ts'
import { measured, NOT_MEASURED } from './measure.ts'
import { warmMemory } from './warm-memory.ts'

/** The data for a row that starts and ends brokers. It has to be plain data, because it is sent to another process. */
export interface LifeOrder {
  readonly launch: Launch
  readonly directory: string
  readonly idleSeconds: number
  readonly crashBytes: number
  readonly warmMemoryBytes: number
}

export type Order =
  | { readonly order: 'live'; readonly row: string; readonly life: LifeOrder }
  | { readonly order: 'set-up'; readonly row: string; readonly scene: Scene }
  | { readonly order: 'measure'; readonly seconds: number }
  | { readonly order: 'close' }

export type Answer =
  | { readonly answer: 'progress'; readonly text: string }
  | { readonly answer: 'done' }
  | { readonly answer: 'measured'; readonly measured: Measured }
  | { readonly answer: 'cannot'; readonly why: string }
  | { readonly answer: 'failed'; readonly why: string }

let current: { readonly stage: Stage; readonly scene: Scene } | null = null

async function lived(name: string, order: LifeOrder): Promise<Measured> {
  const { launch, directory, idleSeconds, crashBytes } = order
  const { live } = rowOf(name)
  if (live === undefined) throw new Error(`${name} is not a row that starts and ends brokers`)
  const { latency: _, ...outcome } = await live({
    lives: livesOf(launch),
    freePort,
    idleSeconds,
    crashBytes,
    warmMemory: () => warmMemory(directory, order.warmMemoryBytes),
    freshDirectory: () => freshDirectory(directory),
    progress: text => tell({ answer: 'progress', text })
  })
  return { ...outcome, ...NOT_MEASURED, extra: outcome.extra ?? {} }
}

function rowOf(name: string): Row {
  const row = [...ROWS, ...CLUSTER_LOADS].find(each => each.name === (ALIASES[name] ?? name))
  if (row === undefined) throw new Error(`no row is called ${name}`)
  return row
}

async function obey(order: Order): Promise<Answer> {
  if (order.order === 'live') return { answer: 'measured', measured: await lived(order.row, order.life) }
  if (order.order === 'measure') {
    if (current === null) throw new Error('nothing is set up')
    return { answer: 'measured', measured: await measured(current.stage, current.scene, order.seconds) }
  }
  if (order.order === 'close') {
    await current?.stage.close()
    return { answer: 'done' }
  }
  const { setUp } = rowOf(order.row)
  if (setUp === undefined) throw new Error(`${order.row} is a row that starts and ends brokers`)
  current = { stage: await setUp(order.scene), scene: order.scene }
  return { answer: 'done' }
}

function tell(answer: Answer, then: () => void = () => {}): void {
  if (process.send === undefined) throw new Error('this is the load of `npm run bench`: it is not run by hand')
  process.send(answer, then)
}

const fail = (error: unknown) =>
  tell({ answer: 'failed', why: error instanceof Error ? (error.stack ?? error.message) : String(error) }, () =>
    process.exit(1)
  )

process.on('uncaughtException', fail)
process.on('disconnect', () => process.exit(1))
process.on('message', order => {
  obey(order as Order).then(
    answer => tell(answer, (order as Order).order === 'close' ? () => process.exit(0) : undefined),
    error => (error instanceof CannotRun ? tell({ answer: 'cannot', why: error.message }) : fail(error))
  )
})
