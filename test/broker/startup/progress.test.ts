// Readiness with moldau.ready.when.in.sync, and of a broker that makes no progress.
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { Progress } from '../../../broker/startup/progress.ts'
import type { Partition } from '../../../replication/metadata/partition.ts'

const BEHIND = { leader: 2, replicas: [1, 2], isr: [2], addingReplicas: [] }

/** Broker 1, in service, in a cluster with these partitions. */
function progressWith(
  partitions: Partial<Partition>[],
  isWaiting = true,
  health: object = { isReachedByAll: true },
  ...set: string[]
): Progress {
  const image = {
    brokers: new Map([[1, { fenced: false, brokerEpoch: 5 }]]),
    topicsById: new Map([['id', { partitions }]])
  }
  const { config } = loadConfig({ set: [`moldau.ready.when.in.sync=${isWaiting}`, ...set] })
  const services = { nodeId: 1, config, clock: { monotonicMs: () => 0 }, catalog: {}, metadata: { image }, health }
  return Object.assign(new Progress(), {
    stage: 'entered',
    assembled: { services, registration: { brokerEpoch: 5, heardMs: 0 } }
  })
}

test('a broker is ready once all its replicas have been in sync', async t => {
  const partitions: Partial<Partition>[] = [{ ...BEHIND, isr: [1, 2] }, BEHIND]
  const progress = progressWith(partitions)
  t.equal(progress.readiness, 'catching-up')
  t.equal(progressWith(partitions, false).readiness, 'ready', 'without the setting')
  partitions[1] = { ...BEHIND, isr: [2, 1] }
  t.equal(progress.readiness, 'ready')
  partitions[1] = BEHIND
  t.equal(progress.readiness, 'ready', 'a replica that falls behind later')
})

test('a broker is ready once the others have reached it', async t => {
  const health = { isReachedByAll: false }
  const progress = progressWith([], true, health)
  t.equal(progress.readiness, 'unreachable')
  t.equal(progressWith([], false, health).readiness, 'ready', 'without the setting')
  t.equal(progressWith([], true, health, 'moldau.progress.timeout.ms=0').readiness, 'ready', 'links are not judged')
  health.isReachedByAll = true
  t.equal(progress.readiness, 'ready')
  health.isReachedByAll = false
  t.equal(progress.readiness, 'ready', 'a broker that joins later')
})

test('a broker does not wait for partitions without a leader, for those of others, or for a reassignment', async t => {
  for (const change of [{ leader: -1 }, { replicas: [2, 3] }, { addingReplicas: [1] }]) {
    t.equal(progressWith([{ ...BEHIND, ...change }]).readiness, 'ready', JSON.stringify(change))
  }
})

test('a broker is not ready while it is degraded, or while writes wait for a disk that hangs', async t => {
  const readiness = (health: object, ...set: string[]) => progressWith([], false, health, ...set).readiness
  t.equal(readiness({ ownDegradation: { cause: 'disk-slow' } }), 'degraded')
  t.equal(readiness({ oldestSyncMs: 6000 }), 'ready')
  t.equal(readiness({ oldestSyncMs: 6001 }), 'disk-hangs')
  t.equal(readiness({ oldestSyncMs: 6001 }, 'moldau.log.flush.policy=page-cache'), 'ready')
  t.equal(readiness({ oldestSyncMs: 6001 }, 'moldau.progress.timeout.ms=0'), 'ready')
})
