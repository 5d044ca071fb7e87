// How brokers leave their in-sync sets when several of them are down.
import { test } from 'tap'
import { mustDelayDeparture } from '../../../replication/controller/elections/isr-departure.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { shows } from '../../harness/shows.ts'
import { type ControllerState, electLeaderless, heartbeat, idOf, partition, register, withTopic } from './cluster.ts'

function withDown(down: ReadonlySet<number>, on = withTopic([1, 2, 3], [1, 2, 3])): ControllerState {
  return { ...on, rules: { ...on.rules, isDown: id => down.has(id) } }
}

test('a broker waits only while it is unknown whether another in-sync replica runs', async t => {
  const waits = ({ image, rules }: ControllerState, ...awaited: number[]) =>
    mustDelayDeparture(image, 1, id => awaited.includes(id), rules)
  t.ok(waits(withDown(new Set()), 2, 3))
  t.notOk(waits(withDown(new Set()), 3), 'broker 2 runs')
  t.ok(waits(withDown(new Set([2])), 3))
  t.notOk(waits(withDown(new Set([2, 3])), 3), 'all are down')
  t.notOk(waits(withTopic([1, 2], [1, 2], { 'min.insync.replicas': '2' }), 2), 'it stays eligible in any case')
})

test('after a power failure, any replica that returns can lead, with or without eligible leader replicas', async t => {
  for (const featureLevel of [0, 1]) {
    for (const returning of [1, 2, 3]) {
      const down = new Set([1, 2, 3])
      const on = withDown(down)
      on.image.apply(recordAt(30, 'FeatureLevelRecord', { name: 'eligible.leader.replicas.version', featureLevel }))
      const previousBrokerEpoch = on.image.brokers.get(returning)!.brokerEpoch
      register(on, returning, { incarnationId: idOf('second life'), previousBrokerEpoch })
      down.delete(returning)
      heartbeat(on, returning)
      for (const id of down) heartbeat(on, id, { wantFence: true })
      t.equal(partition(on).leader, -1, 'the logs are compared first')
      electLeaderless(on)
      shows(t, partition(on), { leader: returning, isr: [returning], leaderRecoveryState: 0 })
    }
  }
})
