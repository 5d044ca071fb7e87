// Random faults seldom give a tiered partition a leader with an empty disk, so this shows one to the checkers.
import { test } from 'tap'
import { Tiers } from '../../../clients/simulate/checkers/tiers/tiers.ts'
import { SEGMENT_RECORDS, TieredCluster, valuesOf } from '../../broker/features/tiering/uploads/tiered-cluster.ts'

test('the checkers of tiers follow a partition that is filled from a cut', async t => {
  const topic = { 'unclean.leader.election.enable': true }
  const settings = { 'moldau.remote.backup.interval.ms': 300 }
  const cluster = await TieredCluster.start(t, { brokers: 3, replicas: 1, topic, settings })
  const { world, store } = cluster
  const tiers = new Tiers(store, world.nodes)
  world.afterEach = () => {
    for (const node of world.active.splice(0)) tiers.look(node)
  }
  await cluster.produce(SEGMENT_RECORDS + 2)
  await cluster.rounds(10)
  const node = cluster.leaderNode!
  node.kill()
  node.wipe()
  await world.start()
  await cluster.until('a leader', () => cluster.leaderNode !== undefined)
  t.strictSame([await cluster.consume(), tiers.segmentCount], [valuesOf(0, SEGMENT_RECORDS + 2), 2])
})
