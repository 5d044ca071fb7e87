// The leader of the quorum stores only a limited number of entries for the nodes that fetch from it, whatever ids they
// send.
import { test } from 'tap'
import { Node } from './driver.ts'

test('the quorum leader remembers a limited number of observers for a limited time', t => {
  const node = new Node(3, {}, 10, 4)
  node.tick()
  node.answered(3, true)
  for (const phase of ['prospective', 'candidate']) {
    t.equal(node.role, phase)
    node.answered(2, true)
  }
  const known = () =>
    node.quorum.role.kind === 'leader' ? node.quorum.role.replicas.size + node.quorum.role.observers.size : 0
  t.equal(known(), 2, 'the two other voters')
  for (let id = 100; id < 5000; id++) node.fetched(id, 0)
  t.equal(known(), 2 + 1000, 'the number of observers is limited to 1000')
  node.nowMs += 300_001
  node.fetched(9, 0)
  t.equal(known(), 3, 'the two voters and the observer with a recent fetch')
  t.end()
})
