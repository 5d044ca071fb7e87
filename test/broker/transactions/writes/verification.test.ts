// A transactional write waits until the coordinator has verified the write. Tests what happens if a marker, a newer
// producer epoch or a leader change arrives first.
import { test } from 'tap'
import type { Partition } from '../../../../broker/partitions/partition/partition.ts'
import { MarkerConnections } from '../../../../broker/transactions/writes/marker-connections.ts'
import { type Verdict, Verification } from '../../../../broker/transactions/writes/verification.ts'
import { ErrorCode, errorName } from '../../../../protocol/errors.ts'
import { ProducerStates } from '../../../../storage/log/producers/producers.ts'

/** Begins a write with epoch 5, calls `meanwhile`, lets the coordinator accept everything, and returns the verdicts. */
function verdictsWith(
  meanwhile: (verification: Verification, partition: Partition, write: (epoch: number) => void) => void,
  verifyOnly = true
): string[] {
  const asked: Verdict[] = []
  const verdicts: string[] = []
  const producers = new ProducerStates({ producerIdExpirationMs: 1 })
  const partition = { isLeader: true, leaderEpoch: 1, log: { producers } } as unknown as Partition
  const verification = new Verification({
    isEnabled: () => true,
    coordinatorEpochOf: () => 0,
    ask: (_writer, _at, done) => asked.push(done)
  })
  const write = (producerEpoch: number): void => {
    const writer = { transactionalId: 'a', producerId: 1, producerEpoch, verifyOnly }
    const done: Verdict = code => verdicts.push(`${producerEpoch} ${errorName(code)}`)
    const known = verification.check(partition, writer)
    if (known === null) verification.verify(partition, writer, 0, done)
    else done(known)
  }
  write(5)
  meanwhile(verification, partition, write)
  for (const done of asked) done(ErrorCode.NONE)
  return verdicts
}

test('writes that wait for verification are refused when a marker ends their transaction', async t => {
  const after = (producerEpoch: number, transactionVersion: number, producerId = 1) =>
    verdictsWith((verification, partition) => {
      verification.onMarker(partition, {
        producerId,
        producerEpoch,
        transactionVersion,
        commits: true,
        coordinatorEpoch: 0
      })
    })
  t.strictSame(after(5, 0), ['5 INVALID_TXN_STATE'])
  t.strictSame(after(6, 2), ['5 INVALID_PRODUCER_EPOCH'])
  t.strictSame(
    [...after(5, 2), ...after(4, 0), ...after(5, 0, 2)],
    ['5 NONE', '5 NONE', '5 NONE'],
    'other markers refuse none'
  )
})

test('a write of transaction version 2 outlasts a marker that names no version, as those of Kafka 4.1', async t => {
  const marker = { producerId: 1, producerEpoch: 5, transactionVersion: 0, commits: true, coordinatorEpoch: 0 }
  t.strictSame(
    verdictsWith((verification, partition) => verification.onMarker(partition, marker), false),
    ['5 NONE']
  )
})

test('a write that awaits verification is refused if a newer producer epoch or leader epoch appears', async t => {
  t.strictSame(
    verdictsWith((_, __, write) => write(6)),
    ['5 INVALID_PRODUCER_EPOCH', '6 NONE']
  )
  t.strictSame(
    verdictsWith((_, __, write) => write(4)),
    ['4 INVALID_PRODUCER_EPOCH', '5 NONE']
  )
  t.strictSame(
    verdictsWith((_, partition) => Object.assign(partition, { leaderEpoch: 3 })),
    ['5 NOT_LEADER_OR_FOLLOWER']
  )
})

test('markers on an old connection are refused once the transaction coordinator has reconnected', async t => {
  const connections = new MarkerConnections(brokerId => brokerId <= 3)
  const note = (clientId: string, connectionId: number) => connections.note({ clientId, connectionId })
  const requests = [note('broker-2-markers-1', 7), note('broker-2-markers-1', 9), note('broker-2-markers-1', 7)]
  t.strictSame(
    requests.map(isWanted => isWanted()),
    [false, true, false]
  )
  t.strictSame([note('broker-3-markers-1', 1)(), note('admin', 9)(), note('admin', 1)()], [true, true, true])
})
