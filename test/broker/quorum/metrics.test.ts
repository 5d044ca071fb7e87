// The metrics of the quorum that Strimzi's KRaft dashboard asks for.
import { test } from 'tap'
import type { Services } from '../../../broker/handlers/base/services.ts'
import { QuorumMetrics } from '../../../broker/metrics/quorum.ts'
import { QuorumCounts } from '../../../broker/quorum/counts.ts'
import { startCluster } from '../../harness/brokers.ts'
import { shows } from '../../harness/shows.ts'

function metricsOf(services: Services): Record<string, number> {
  const lines = new QuorumMetrics().lines(services, 1000).filter(line => /^kafka_server_raft[a-z]/.test(line))
  const samples = lines.map(line => line.replace(/^kafka_server_\w+?_/, '').split(' '))
  return Object.fromEntries(samples.map(([name, value]) => [name, Number(value)]))
}

test('the leader reports its appends, and a follower its fetches', async t => {
  const cluster = await startCluster()
  t.teardown(() => cluster.stop())
  const all = cluster.nodes.map(each => each.broker?.services as Services)
  const leader = all.find(each => each.controller.isActive) as Services
  const ofLeader = metricsOf(leader)
  const ofFollower = metricsOf(all.find(each => each !== leader) as Services)
  const { nodeId } = leader
  shows(t, ofLeader, { 'current_state{current_state="leader"}': 1, current_leader: nodeId, current_vote: nodeId })
  shows(t, ofFollower, { 'current_state{current_state="follower"}': 1, current_leader: nodeId, number_of_voters: 3 })
  const without = (metrics: Record<string, number>, names: string) =>
    names.split(' ').filter(name => !(metrics[name]! > 0))
  t.strictSame(
    without(ofLeader, 'append_records_rate commit_latency_avg current_epoch high_watermark log_end_offset'),
    []
  )
  t.strictSame(
    without(ofFollower, 'fetch_records_rate request_total response_total outgoing_byte_total incoming_byte_total'),
    []
  )
})

test('only the batches that a leader commits itself count for the time of a commit', async t => {
  const counts = new QuorumCounts()
  counts.appended(0, 2, 100)
  counts.appended(2, 3, 104)
  counts.appended(3, 7, 108)
  counts.committed(3, 110)
  counts.resigned()
  counts.committed(7, 5000)
  shows(t, counts, { appendedRecords: 7, commits: 2, commitMs: 16 })
})
