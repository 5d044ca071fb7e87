// Before a new cluster has started, voters tell each other the cluster id. When a voter stops reporting an id, the
// other voters drop that id.
import { test } from 'tap'
import { NamedCluster } from '../../../broker/quorum/named-cluster.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import type { Uuid } from '../../../protocol/types.ts'

function listener(own: Uuid | null = null) {
  const lines: string[] = []
  const logger = createLogger({ level: 'info', to: { write: line => lines.push(line) } })
  return { cluster: new NamedCluster({ own: () => own, voters: [1, 2, 3], logger }), lines }
}

test("a node without a cluster id adopts another voter's id, and drops the id if that voter withdraws it", t => {
  const { cluster, lines } = listener()
  t.strictSame([cluster.clusterId, cluster.forNewCluster, cluster.isNamed], [null, null, false])
  cluster.hear(1, 'a')
  cluster.hear(9, 'z')
  t.strictSame([cluster.clusterId, cluster.forNewCluster, cluster.isNamed], ['a', 'a', true])
  cluster.hear(3, 'b')
  t.strictSame(
    [cluster.clusterId, cluster.forNewCluster, cluster.isNamed],
    [null, 'a', true],
    'two different ids: no new cluster is formed'
  )
  cluster.hear(3, 'b')
  t.equal(lines.length, 1, 'the conflict is logged once')
  cluster.hear(1, null)
  t.strictSame(
    [cluster.clusterId, cluster.forNewCluster, cluster.isNamed],
    ['b', 'b', true],
    'voter 1 has withdrawn its id'
  )
  cluster.hear(3, null)
  t.strictSame(
    [cluster.clusterId, cluster.forNewCluster, cluster.isNamed],
    [null, null, false],
    'voter 3 has withdrawn its id too'
  )
  t.end()
})

test("two voters that still report the old cluster id to each other adopt the third voter's new id", t => {
  const two = listener().cluster
  const three = listener().cluster
  // Voter 1 now belongs to cluster b and not to cluster a. The other two voters still report cluster a to each other.
  two.hear(3, 'a')
  three.hear(2, 'a')
  for (const each of [two, three]) each.hear(1, 'b')
  for (let round = 0; round < 2; round++) {
    three.hear(2, two.clusterId)
    two.hear(3, three.clusterId)
  }
  t.strictSame([two.clusterId, three.clusterId], ['b', 'b'])
  t.end()
})

test('a node with a configured cluster id ignores the cluster ids that other voters report', t => {
  const { cluster, lines } = listener('own')
  cluster.hear(1, 'a')
  t.strictSame([cluster.clusterId, cluster.forNewCluster, lines], ['own', 'own', []])
  t.end()
})
