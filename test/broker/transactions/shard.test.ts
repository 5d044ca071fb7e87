// Which records of the coordinator's partition a verification waits for.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { test } from 'tap'
import { decideAdd, decideInit, decideVerify } from '../../../broker/transactions/decide.ts'
import { type Decide, TransactionShard } from '../../../broker/transactions/shard.ts'
import { SimulatedClock } from '../../harness/clock.ts'
import { MemoryLog, MemorySnapshots } from '../groups/world.ts'

const PRODUCER = { producerId: 7, producerEpoch: 0 }
const LARGE = 1e9
const SETTINGS = {
  maxTimeoutMs: LARGE,
  timeoutCheckIntervalMs: LARGE,
  idExpirationMs: LARGE,
  expiryIntervalMs: LARGE,
  commitTimeoutMs: LARGE,
  memoryBytes: LARGE,
  maxPartitions: LARGE
}
const init: Decide = (current, facts) => decideInit(current, { timeoutMs: LARGE, expected: null }, facts)
const add: Decide = (current, facts) =>
  decideAdd(current, { ...PRODUCER, topics: [{ name: 'a', partitions: [0] }], clientVersion: 0 }, facts)

async function leaderOf(records: MemoryLog): Promise<TransactionShard> {
  const log = records.lead()
  const shard = new TransactionShard(
    {
      index: 0,
      log,
      inTurn: work => work(),
      clock: new SimulatedClock(),
      awakeMs: () => 0,
      logger: { info() {}, warn() {}, error() {} },
      snapshots: new MemorySnapshots(),
      settings: SETTINGS,
      numPartitions: () => 1,
      ledPartitions: () => [0],
      level: () => 2,
      nextProducerId: async () => ({ errorCode: 0, ...PRODUCER }),
      writeMarkers: async () => new Map(),
      onRefused() {}
    },
    { bytes: 0, committed: 0, aborted: 0, timedOut: 0 },
    () => null
  )
  await shard.lead(log)
  return shard
}

async function withUncommittedTransaction() {
  const log = new MemoryLog(new SimulatedClock())
  log.isHeld = true
  const shard = await leaderOf(log)
  void shard.run('billing', init, 0)
  await nextTurn()
  log.commit()
  void shard.run('billing', add, 0)
  return { log, shard }
}

function verification(shard: TransactionShard): Promise<string | undefined> {
  const outcome = shard.run('billing', current => decideVerify(current, PRODUCER), 0)
  return Promise.race([outcome.then(({ response }) => response?.state), nextTurn('waits')])
}

test('a verification waits for the records of its own id, and for no others', async t => {
  const { log, shard } = await withUncommittedTransaction()
  void shard.run('shipping', init, 0)
  t.equal(await verification(shard), 'waits')
  t.equal(log.logEndOffset, 3)
  log.commit(2)
  t.equal(await verification(shard), 'Ongoing')
})

test('a verification waits for records that were loaded before their commit', async t => {
  const { log } = await withUncommittedTransaction()
  log.hasTooFewReplicas = true
  const successor = await leaderOf(log)
  log.hasTooFewReplicas = false
  t.equal(await verification(successor), 'waits')
  log.commit()
  t.equal(await verification(successor), 'Ongoing')
})
