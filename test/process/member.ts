// A group member that only sends heartbeats. It runs in its own thread, so that other work of the test cannot delay it.
// It reports how long the slowest answer took, without the time in which the broker or this thread waited for a
// processor.

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import { type Connection, connect } from '../../clients/connection.ts'
import { type MemberIdentity, RawMember } from '../../clients/operations/requests/raw-member.ts'
import { heartbeat } from '../../protocol/messages/heartbeat.ts'
import { joinOnce } from '../../scripts/harness/join-once.ts'
import { coordinatorOf, Refused, untilAnswered } from './load.ts'

export interface Beats {
  readonly count: number
  readonly slowestMs: number
  readonly failure: string | null
}

interface Place {
  readonly port: number
  readonly pid: number
}

const EVERY_MS = 50
const SETTINGS = { strategies: ['range'], sessionTimeoutMs: 6000, rebalanceTimeoutMs: 6000 }

/** Resolves when the member has joined. The result is a function that stops the member and returns its report. */
export async function watchedMember(place: Place): Promise<() => Promise<Beats>> {
  const worker = new Worker(new URL(import.meta.url), { workerData: place })
  const said = () => new Promise((resolve, reject) => worker.once('message', resolve).once('error', reject))
  await said()
  return async () => {
    const account = said()
    worker.postMessage('end')
    const beats = (await account) as Beats
    await worker.terminate()
    return beats
  }
}

/** Finds the coordinator, joins, and receives an assignment, as the only member of the group. */
export async function joined(
  connection: Connection,
  groupId: string,
  metadata = Buffer.alloc(0),
  sessionTimeoutMs = SETTINGS.sessionTimeoutMs
): Promise<MemberIdentity> {
  await coordinatorOf(connection, groupId)
  const member = new RawMember({ ...SETTINGS, sessionTimeoutMs, groupId })
  return await untilAnswered(async () => {
    const errorCode = await joinOnce(member, connection, metadata, metadata)
    if (errorCode !== 0) throw new Refused(errorCode, 'join')
    return member.identity
  })
}

/** The total time for which a thread was ready to run but had to wait for a processor. */
function runDelayMs(thread: string): number {
  try {
    return Number(readFileSync(`/proc/${thread}/schedstat`, 'utf8').split(' ')[1]) / 1e6
  } catch {
    return 0
  }
}

async function beat({ port, pid }: Place): Promise<void> {
  const connection = await connect('127.0.0.1', port, { clientId: 'member' })
  const member = await joined(connection, 'watched')
  const beats = { count: 0, slowestMs: 0, failure: null as string | null }
  let isOver = false
  parentPort?.once('message', () => {
    isOver = true
  })
  parentPort?.postMessage('joined')
  const delayMs = () => runDelayMs(`${pid}/task/${pid}`) + runDelayMs('thread-self')
  try {
    while (!isOver) {
      const beganMs = performance.now()
      const delayedMs = delayMs()
      const { errorCode } = await connection.send(heartbeat, 3, member)
      const tookMs = performance.now() - beganMs - (delayMs() - delayedMs)
      beats.count++
      beats.slowestMs = Math.max(beats.slowestMs, tookMs)
      if (errorCode !== 0) throw new Error(`a heartbeat was answered by error ${errorCode}`)
      await new Promise(resolve => setTimeout(resolve, EVERY_MS))
    }
  } catch (error) {
    beats.failure = String(error)
    if (!isOver) await once(parentPort!, 'message')
  }
  parentPort?.postMessage(beats)
}

if (!isMainThread && workerData) await beat(workerData as Place)
