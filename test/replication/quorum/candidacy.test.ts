// When a node may become a candidate, and what it does when its candidacy ends without a result.
import { test } from 'tap'
import { dynamicVoters, voterOf } from '../../../replication/quorum/voters.ts'
import { Node } from './driver.ts'

test('a removed voter asks for votes only until it knows that its removal is committed', async t => {
  const roleAfterTimeout = (highWatermark: number): string => {
    const previous = [1, 2, 3].map(id => voterOf(id, `d${id}`, []))
    const voterSet = { ...dynamicVoters(previous.slice(1), 5), previous }
    const node = new Node(3, { directoryId: 'd1', voterSet }, 5, 1)
    node.begun(2, 2)
    node.fetchAnswered(highWatermark)
    node.tick()
    return node.role
  }
  t.equal(roleAfterTimeout(4), 'prospective')
  t.equal(roleAfterTimeout(5), 'unattached')
})

test('a node whose requests for pre-votes get no response follows its leader again', async t => {
  const node = new Node(3)
  node.begun(2, 1)
  node.tick()
  t.equal(node.role, 'prospective')
  node.nowMs += 2 * node.quorum.timeouts.electionMs
  t.strictSame(node.tick(), [{ kind: 'follow', leaderId: 2, epoch: 1 }])
})
