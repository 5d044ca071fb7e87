// Which other clusters a client follows, and which it refuses.
import { test } from 'tap'
import { ClusterIdentity, DEPARTURE_MS } from '../../../clients/cluster/identity.ts'

const PORT = 9092
const at = (host: string) => ({ host, port: PORT })
const clusterOf = (clusterId: string | null, hosts: readonly string[]) => ({
  clusterId,
  brokers: hosts.map((host, index) => ({ nodeId: index + 1, ...at(host), rack: null }))
})

function clientOf(hosts: readonly string[]) {
  const changes: string[] = []
  const identity = new ClusterIdentity(message => changes.push(message))
  identity.admit(at('seed'), clusterOf('own', hosts), 0)
  return { identity, changes }
}

const SCENES: readonly [scene: string, own: string[], asked: string, other: string[], follows: boolean][] = [
  ['a recreated broker', ['a'], 'a', ['a'], true],
  ['a broker that is recreated as a cluster', ['a'], 'a', ['a', 'b', 'c'], true],
  ['a recreated cluster', ['a', 'b', 'c'], 'a', ['a', 'b', 'c'], true],
  ['two recreated brokers of three', ['a', 'b', 'c'], 'a', ['a', 'b'], true],
  ['a bootstrap name that points to a mirror', ['a', 'b', 'c'], 'seed', ['x'], true],
  ["a broker's name that points to a mirror", ['a', 'b', 'c'], 'a', ['x', 'y', 'z'], true],
  ['an emptied node', ['a', 'b', 'c'], 'a', ['a'], false],
  ['an emptied node of two', ['a', 'b'], 'a', ['a'], false],
  ['an emptied node behind a bootstrap name', ['a', 'b', 'c'], 'seed', ['a'], false],
  ['an emptied node with another host name', ['a', 'b', 'c'], 'a', ['10.0.0.1'], false],
  ['a node that is still starting', ['a', 'b', 'c'], 'a', [], false]
]

test('a client follows a cluster that replaces its own, says so once, and refuses a part that has split off', async t => {
  for (const [scene, own, asked, other, follows] of SCENES) {
    const { identity, changes } = clientOf(own)
    const isAdmitted = () => identity.admit(at(asked), clusterOf('other', other), 1) === undefined
    t.strictSame([isAdmitted(), isAdmitted(), changes.length], [follows, follows, follows ? 1 : 0], scene)
  }
})

test('brokers that have stopped are awaited, unless the cluster has long been without them', async t => {
  const { identity } = clientOf(['a', 'b', 'c'])
  const refusalAt = (nowMs: number) => {
    identity.admit(at('a'), clusterOf('own', ['a']), nowMs)
    return identity.admit(at('a'), clusterOf('other', ['a']), nowMs)?.message
  }
  t.match(refusalAt(5 * DEPARTURE_MS), /cluster other instead of own.* b:9092, c:9092; restart/)
  t.equal(refusalAt(6 * DEPARTURE_MS), undefined)
})

test('a broker without a cluster id is accepted, and changes nothing', async t => {
  const { identity, changes } = clientOf(['a', 'b', 'c'])
  t.equal(identity.admit(at('a'), clusterOf(null, ['a']), 1), undefined)
  t.ok(identity.admit(at('a'), clusterOf('other', ['a']), 1))
  t.strictSame(changes, [])
})
