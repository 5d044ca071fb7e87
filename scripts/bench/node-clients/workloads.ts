// What the process of a client does during a round: it sends, reads a backlog, or stays idle.
import { randomUUID } from 'node:crypto'
import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { pause } from '../../../clients/cluster/pause.ts'
import { untilDone } from '../client/preparation.ts'
import type { Incoming, Library } from './library.ts'
import type { Meter } from './meter.ts'
import { PARTITIONS_PER_IDLE_CONSUMER, type ReadRow, recordOf, type SendRow, VALUE_BYTES } from './rows.ts'

export type Workload = (meter: Meter, seconds: number) => Promise<void>

const RECORDS_PER_CLOCK_READING = 1000
const BACKLOG_MAX_WAIT_MS = 100
/** The default of kafkajs. */
const IDLE_MAX_WAIT_MS = 5000

export async function sending(library: Library, row: SendRow): Promise<Workload> {
  const send = await library.producer(row)
  let made = 0
  const nextRecord = () => recordOf(made++)
  await send([nextRecord()])
  return async (meter, seconds) => {
    const stop = meter.start()
    const endMs = performance.now() + seconds * 1000
    const loop = async () => {
      for (let nowMs = performance.now(); nowMs < endMs;) {
        const sentMs = nowMs
        await send(Array.from({ length: row.recordsPerSend }, nextRecord))
        nowMs = performance.now()
        meter.sends.record(nowMs - sentMs)
        meter.records += row.recordsPerSend
      }
    }
    await Promise.all(Array.from({ length: row.loops }, loop))
    stop()
  }
}

/** Measures a new group from its first record, until the backlog or the time ends. */
async function readOnce(
  library: Library,
  { handler, replay }: ReadRow,
  backlog: number,
  meter: Meter,
  seconds: number
) {
  let count = 0
  let invalid = 0
  let endMs = 0
  let stop = () => {}
  let isDone = false
  const onRecord = ({ key, value }: Incoming) => {
    if (isDone) return
    if (!key?.length || value?.length !== VALUE_BYTES) invalid++
    if (count++ === 0) {
      stop = meter.start()
      endMs = performance.now() + seconds * 1000
    }
    isDone = count === backlog || (count % RECORDS_PER_CLOCK_READING === 0 && performance.now() > endMs)
    if (isDone) stop()
  }
  const member = await library.consumer({
    groupId: randomUUID(),
    handler,
    replay,
    maxWaitMs: BACKLOG_MAX_WAIT_MS,
    onRecord
  })
  while (!isDone) await pause(50)
  await member.close()
  if (invalid > 0) throw new Error(`${invalid} records differ from those that were written`)
  meter.records += count
}

export function reading(library: Library, row: ReadRow, backlog: number): Workload {
  return async (meter, seconds) => {
    // A short last pass would consist mostly of its first fetch, which is not measured.
    while (meter.seconds < seconds) await readOnce(library, row, backlog, meter, seconds)
  }
}

export async function idling(library: Library, consumers: number): Promise<Workload> {
  const sockets: Socket[] = []
  subscribe('net.client.socket', message => sockets.push((message as { socket: Socket }).socket))
  const bytesSoFar = () => sockets.reduce((sum, each) => sum + each.bytesRead + each.bytesWritten, 0)
  const groupId = randomUUID()
  const join = () => library.consumer({ groupId, handler: 'eachMessage', maxWaitMs: IDLE_MAX_WAIT_MS, onRecord() {} })
  const members = await Promise.all(Array.from({ length: consumers }, join))
  const isBalanced = () => members.every(each => each.assignedPartitions() === PARTITIONS_PER_IDLE_CONSUMER)
  await untilDone('a balanced group', async () => isBalanced() || null)
  return async (meter, seconds) => {
    const before = bytesSoFar()
    const stop = meter.start()
    await pause(seconds * 1000)
    stop()
    meter.networkBytes = bytesSoFar() - before
  }
}
