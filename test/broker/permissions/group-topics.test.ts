// Permissions on the topics of consumer, share and streams groups. The user has all permissions on groups, and none on the topic
// `hidden`.

import { test } from 'tap'
import { consumerGroupDescribe } from '../../../protocol/messages/consumer-group-describe.ts'
import { consumerGroupHeartbeat } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { shareAcknowledge } from '../../../protocol/messages/share-acknowledge.ts'
import { shareFetch } from '../../../protocol/messages/share-fetch.ts'
import { streamsGroupDescribe } from '../../../protocol/messages/streams-group-describe.ts'
import { streamsGroupHeartbeat } from '../../../protocol/messages/streams-group-heartbeat.ts'
import { eventually } from '../../harness/waiting.ts'
import { RawShareGroup } from '../groups/share/fixture.ts'
import { securedCluster } from './fixture.ts'
import { aclOf, addAcls, createResources, errorsIn, setAcls } from './users.ts'

const DENIED = 'TOPIC_AUTHORIZATION_FAILED'
const JOINING = { memberId: 'a', rebalanceTimeoutMs: 60_000, topicPartitions: [] }
const NO_TASKS = { activeTasks: [], standbyTasks: [], warmupTasks: [] }

test('consumer, share and streams groups need permissions on their topics', async t => {
  const { admin, alice, active } = await securedCluster(t)
  const ids: Record<string, string> = {}
  for (const name of ['open', 'visible', 'hidden']) ids[name] = await createResources([admin], name)
  await setAcls(admin, [aclOf('ALL GROUP'), aclOf('READ TOPIC', 'open'), aclOf('DESCRIBE TOPIC', 'visible')])
  const ofAdmin = new RawShareGroup(admin)
  const ofAlice = new RawShareGroup(alice)
  for (const name of Object.keys(ids)) await ofAdmin.alter(name, 0)

  await t.test('fetching records in a share group needs Read on the topic', async t => {
    const member = { groupId: 'g', memberId: 'a' }
    const topics = [ids.visible, ids.hidden].map(topicId => ({ topicId, partitions: [{ partitionIndex: 0 }] }))
    t.strictSame(errorsIn(await alice.send(shareFetch, 2, { ...member, topics, maxRecords: 1 })), [
      DENIED,
      'UNKNOWN_TOPIC_ID'
    ])
    const accepted = [{ topicId: ids.visible, partitions: [{ acknowledgementBatches: [{ acknowledgeTypes: [1] }] }] }]
    t.strictSame(
      errorsIn(await alice.send(shareAcknowledge, 2, { ...member, shareSessionEpoch: -1, topics: accepted })),
      [DENIED]
    )
  })

  await t.test('describing share group offsets needs Describe on the topic, and changing them needs Read', async t => {
    t.equal(await ofAlice.offsets(), 'open 0+1 visible 0+1')
    const named = ['hidden', 'absent', 'open'].map(topicName => ({ topicName, partitions: [0] }))
    t.equal(await ofAlice.offsets(named), `hidden ${DENIED} absent ${DENIED} open 0+1`)
    t.strictSame([await ofAlice.alter('open', 1), await ofAlice.alter('visible', 1)], ['NONE', DENIED])
    t.equal(await ofAlice.deleteOffsets('open', 'visible'), DENIED)
    t.equal(await ofAdmin.offsets(), 'visible 0+1 hidden 0+1')
  })

  await t.test('describing a group needs the Describe permission on every topic that the group uses', async t => {
    await ofAdmin.join('a', ['hidden'])
    await admin.send(consumerGroupHeartbeat, 1, { ...JOINING, groupId: 'c', subscribedTopicNames: ['hidden'] })
    const topology = { subtopologies: [{ subtopologyId: '0', sourceTopics: ['hidden'] }] }
    await admin.send(streamsGroupHeartbeat, 1, { ...JOINING, ...NO_TASKS, groupId: 's', processId: 'p', topology })
    const responses = [
      await ofAlice.describe(),
      await alice.send(consumerGroupDescribe, 1, { groupIds: ['c'] }),
      await alice.send(streamsGroupDescribe, 0, { groupIds: ['s'] })
    ]
    t.strictSame(errorsIn(responses), [DENIED, DENIED, DENIED])
    t.notMatch(JSON.stringify(responses), 'hidden')
  })

  await t.test('a regular expression matches only topics that the member may describe', async t => {
    const { assignment } = await eventually(
      () => alice.send(consumerGroupHeartbeat, 1, { ...JOINING, groupId: 'r', subscribedTopicRegex: '.*en' }),
      each => Boolean(each.assignment?.topicPartitions.length)
    )
    t.strictSame(assignment?.topicPartitions, [{ topicId: ids.open, partitions: [0] }])
  })

  await t.test("a member is not assigned a topic that only another member's permissions have matched", async t => {
    const joining = { ...JOINING, groupId: 'shared', subscribedTopicRegex: 'hid.*' }
    await eventually(
      () => admin.send(consumerGroupHeartbeat, 1, joining),
      each => Boolean(each.assignment?.topicPartitions.length)
    )
    const second = { ...joining, memberId: 'b' }
    await alice.send(consumerGroupHeartbeat, 1, second)
    await admin.send(consumerGroupHeartbeat, 1, { groupId: 'shared', memberId: 'a', memberEpoch: -1 })
    const response = await eventually(
      () => alice.send(consumerGroupHeartbeat, 1, second),
      each => each.errorCode !== 0 || Boolean(each.assignment?.topicPartitions.length)
    )
    t.strictSame([errorsIn(response), response.assignment], [[DENIED], null])
  })

  await t.test('creating an internal topic of a streams group needs the Create permission', async t => {
    await addAcls(admin, [aclOf('DESCRIBE TOPIC', 'refused'), aclOf('ALL TOPIC', 'created')])
    const join = (name: string) => {
      const topology = {
        subtopologies: [{ subtopologyId: '0', sourceTopics: ['open'], stateChangelogTopics: [{ name }] }]
      }
      return alice.send(streamsGroupHeartbeat, 1, { ...JOINING, ...NO_TASKS, groupId: name, processId: 'p', topology })
    }
    const exists = (name: string): boolean => active.metadata.image.topicsByName.has(name)
    t.strictSame(errorsIn(await join('refused')), [])
    await eventually(
      () => join('created'),
      () => exists('created')
    )
    t.notOk(exists('refused'))
  })

  await t.test('the troubles of a group leave out the topics that the user may not describe', async t => {
    const topicsFor = async (user: typeof admin) => {
      const { groups } = await user.send(describeGroups, 6, { groups: ['overtaken'], includeVerdict: true })
      return groups[0]?.verdict[0]?.troubles.flatMap(each => each.partitions.map(one => one.topic))
    }
    const topics = ['secret', 'visible'].map(name => ({ name, partitions: [{ committedOffset: 0, offset: 1 }] }))
    await createResources([admin], 'secret')
    await admin.send(offsetCommit, 8, { groupId: 'overtaken', topics })
    t.strictSame(await topicsFor(admin), [])
    await admin.send(deleteRecords, 2, { topics, timeoutMs: 10_000 })
    t.strictSame([await topicsFor(admin), await topicsFor(alice)], [['secret', 'visible'], ['visible']])
  })

  await t.test("a handler's error is shown only to a user who may read its topic", async t => {
    const errorsFor = async (user: typeof admin, topic: string) => {
      const groupId = `failing-${topic}`
      const member = { ...JOINING, groupId, subscribedTopicNames: [topic] }
      const handlerFailures = [{ topic, partition: 0, offset: 0, attempts: 3, error: 'no customer 17' }]
      const describe = async () => {
        await admin.send(consumerGroupHeartbeat, 1, { ...member, handlerFailures })
        const { groups } = await user.send(describeGroups, 6, { groups: [groupId], includeVerdict: true })
        return groups[0]?.verdict[0]?.troubles.map(each => each.error) ?? []
      }
      return await eventually(describe, each => each.length > 0)
    }
    t.strictSame([await errorsFor(alice, 'open'), await errorsFor(alice, 'visible')], [['no customer 17'], ['']])
  })
})
