// A user without the permissions of a broker who fetches as a follower.
import { test } from 'tap'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { securedCluster } from './fixture.ts'
import { errorsIn } from './users.ts'

test('a fetch as a follower without the permission is refused for each topic, and gets no session', async t => {
  const { alice } = await securedCluster(t)
  const request = {
    replicaId: 2,
    topics: [{ topic: 'orders', partitions: [{ partition: 0, partitionMaxBytes: 1000 }] }]
  }
  const first = await alice.send(fetch, 12, { ...request, sessionEpoch: 0 })
  t.strictSame([errorsIn(first), first.sessionId], [['TOPIC_AUTHORIZATION_FAILED'], 0])
  const next = await alice.send(fetch, 12, { ...request, sessionId: 1, sessionEpoch: 1 })
  t.strictSame(errorsIn(next), ['FETCH_SESSION_ID_NOT_FOUND'])
})
