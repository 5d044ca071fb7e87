// Release 0.4.0 opens the state of an ordered queue, whose pages and settings it does not know. It repeats jobs, but loses
// none. Neither does this version when it returns, and finds its pages followed by the release's writes.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { LocalCluster } from '../../../clients/launch/processes/cluster.ts'
import { layOutAnywhere } from '../../../clients/launch/processes/layout.ts'
import { type Job, type QueueOptions, queue } from '../../../clients/queue/index.ts'
import { CLI } from '../../harness/processes.ts'
import { programOf, RELEASES } from '../frame/cache.ts'
import { createTopics } from '../frame/cluster-requests.ts'
import { send } from '../frame/kafkajs-client.ts'
import type { Checks } from '../frame/suite.ts'
import { patientKafka } from '../frame/transaction-clients.ts'
import { obstaclesTo } from './rollback.ts'

const NAME = 'orders'
const RELEASED = programOf(RELEASES['0.4.0'])
const LIMIT_MS = 30_000
/** The even offsets have one key, whose backlog is long enough to be parked. Each odd offset has its own. */
const OFFSETS = [...Array(400).keys()]
const isOdd = (offset: number): boolean => offset % 2 === 1

export async function checkQueueRollback(scratch: string, checks: Checks): Promise<void> {
  const title = 'an ordered queue loses no job in a rollback to 0.4.0 and a second upgrade'
  const nodes = await layOutAnywhere({ directory: join(scratch, 'rollback'), brokers: 1 })
  const current = new LocalCluster({ nodes, command: [process.execPath, CLI] })
  const released = new LocalCluster({ nodes, command: [process.execPath, RELEASED] })
  const bootstrap = `${nodes[0]!.host}:${nodes[0]!.port}`
  await checks.check(title, () => rollBackAndReturn(current, released, bootstrap), { limitMs: 4 * LIMIT_MS })
  await Promise.all([current.kill(), released.kill()])
}

async function rollBackAndReturn(current: LocalCluster, released: LocalCluster, bootstrap: string): Promise<void> {
  await current.start()
  await createTopics(bootstrap, [NAME])
  const messages = OFFSETS.map(offset => ({ key: isOdd(offset) ? `${offset}` : 'busy', value: `${offset}` }))
  await send(patientKafka(bootstrap), NAME, messages)
  const first = OFFSETS.filter(offset => offset < 10 || isOdd(offset))
  await work({ bootstrap, order: 'key' }, first, first)
  const obstacles = (await obstaclesTo('0.4.0', bootstrap)).map(each => each.text)
  assert.match(obstacles.join(), /would repeat finished ones.*delayed jobs at once.*sets moldau.share.order/)
  await current.process(1).stop()

  await released.start()
  const unfinished = OFFSETS.filter(offset => !first.includes(offset))
  // Listed and parked jobs of the busy key, out of order.
  const second = [10, 12, 100, 300]
  const delivered = await work({ bootstrap }, unfinished, second)
  assert.ok(delivered.some(isOdd), 'jobs are repeated, so the state was in pages')
  await released.stop()

  await current.start()
  const rest = unfinished.filter(offset => !second.includes(offset))
  const last = await work({ bootstrap, order: 'key' }, rest, OFFSETS)
  assert.deepEqual(
    last.filter(offset => rest.includes(offset)),
    rest,
    'the order applies again'
  )
}

/** Takes jobs until all of `expected` have arrived, and returns their offsets. Releases those that it does not accept. */
async function work(
  options: Partial<QueueOptions>,
  expected: readonly number[],
  accepted: readonly number[]
): Promise<number[]> {
  const signal = AbortSignal.timeout(LIMIT_MS)
  const missing = new Set(expected)
  const delivered: number[] = []
  const outcomes: Promise<unknown>[] = []
  const held: Job[] = []
  for await (const job of queue(NAME, {
    ...options,
    group: NAME,
    from: 'start',
    concurrency: OFFSETS.length,
    signal
  })) {
    const offset = Number(job.text)
    delivered.push(offset)
    missing.delete(offset)
    if (accepted.includes(offset)) outcomes.push(job.accept())
    else held.push(job)
    if (missing.size > 0) continue
    await Promise.all([...outcomes, ...held.map(each => each.release())])
    break
  }
  assert.deepEqual([...missing], [], 'no job is lost')
  return delivered
}
