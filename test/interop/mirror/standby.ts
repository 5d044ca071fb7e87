// A mirror as a standby: the source is lost under load and with an open transaction, and the mirror is promoted at once.
import assert from 'node:assert/strict'
import { Kafka, logLevel } from 'kafkajs'
import { createTopics } from '../frame/cluster-requests.ts'
import { until } from '../frame/suite.ts'
import { kafkajsClient, type TransactionClient } from '../frame/transaction-clients.ts'
import { LIMIT_MS, logsOf, offsetsOf } from './logs.ts'
import { mirrorCommand, type Scene, untilCopied } from './scene.ts'

async function transact(client: TransactionClient, topic: string, values: Record<string, 'commit' | 'abort' | 'open'>) {
  const producer = await client.producer(`${topic}-writer`)
  for (const [value, how] of Object.entries(values)) {
    await producer.begin()
    await producer.send(topic, value)
    if (how !== 'open') await producer.end(how)
  }
}

/** Writes 0, 1, 2, ... until a write fails. Returns how many were acknowledged. */
async function countUntilLost(bootstrap: string, topic: string): Promise<number> {
  const options = { brokers: bootstrap.split(','), logLevel: logLevel.NOTHING, connectionTimeout: 30_000 }
  const producer = new Kafka({ ...options, retry: { retries: 0 } }).producer()
  let count = 0
  try {
    await producer.connect()
    for (; ; count++) await producer.send({ topic, messages: [{ value: String(count) }] })
  } catch {
    await producer.disconnect()
    return count
  }
}

/** Kills the source. */
export async function checkStandby(scene: Scene): Promise<void> {
  const { source, target, from } = scene
  const name = `${scene.name}.standby`
  const payments = `${name}.payments`
  const ticks = `${name}.ticks`
  await createTopics(source.bootstrap, [payments, ticks])
  await mirrorCommand(scene, 'create', name, ...from, '--topics', `${payments},${ticks}`)
  const before = kafkajsClient(source.bootstrap)
  const after = kafkajsClient(target.bootstrap)
  await transact(before, payments, { first: 'commit', second: 'abort', third: 'commit', fourth: 'open' })
  await untilCopied(scene, [payments])
  const acknowledged = countUntilLost(source.bootstrap, ticks)
  await until(
    'the first ticks',
    LIMIT_MS,
    async () => (await offsetsOf(target.bootstrap, ticks, 'end'))[0]! > 0 || undefined
  )
  await source.kill()
  assert.match(await mirrorCommand(scene, 'promote', name, '--now'), /transaction/)
  await transact(after, payments, { fifth: 'commit', last: 'commit' })
  assert.deepEqual(await after.read(payments, 0, 'last'), ['first', 'third', 'fifth'])
  const [copy = []] = await logsOf(target.bootstrap, ticks)
  assert.deepEqual(
    copy.map(each => Number(String(each.value))),
    [...copy.keys()]
  )
  assert.ok(copy.length <= (await acknowledged) + 1)
  await Promise.all([before.close(), after.close()])
}
