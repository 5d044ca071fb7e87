// When the target assignment of a consumer or streams group stays, and when a member loses its part of it.
import { test } from 'tap'
import { NO_TASKS, StreamsGroup } from '../../../broker/groups/streams/group.ts'
import {
  type StreamsRequest,
  type StreamsResponse,
  streamsHeartbeat
} from '../../../broker/groups/streams/heartbeat.ts'
import { CLIENT, Scene } from './consumer/consumer-fixture.ts'

test('a seek keeps the target assignment, so the group computes no new one', async t => {
  const scene = await Scene.open({ 'group.consumer.assignment.interval.ms': 1000 })
  await scene.converge(await scene.joined('a'))
  t.equal(scene.listed, 'consumer Stable')
  t.equal(await scene.seek(7), 0)
  t.equal(scene.listed, 'consumer Reconciling')
})

test('a member of a streams group that joins again with an older topology loses its tasks', async t => {
  const scene = await Scene.open({
    'group.streams.assignment.interval.ms': 0,
    'group.streams.initial.rebalance.delay.ms': 0
  })
  const subtopology = {
    subtopologyId: '0',
    sourceTopics: ['t'],
    sourceTopicRegex: [],
    stateChangelogTopics: [],
    repartitionSinkTopics: [],
    repartitionSourceTopics: [],
    copartitionGroups: []
  }
  const partitionsAfterJoin = async (epoch: number) => {
    const request: StreamsRequest = {
      groupId: 'g',
      memberId: 'a',
      memberEpoch: 0,
      endpointInformationEpoch: 0,
      instanceId: null,
      rackId: null,
      rebalanceTimeoutMs: 20_000,
      topology: { epoch, subtopologies: [subtopology] },
      processId: 'a',
      userEndpoint: null,
      clientTags: null,
      taskOffsets: null,
      taskEndOffsets: null,
      shutdownApplication: false,
      ...NO_TASKS
    }
    const response: StreamsResponse = await scene.done(
      scene.coordinator.ask(StreamsGroup, 'g', true, (group, context) =>
        streamsHeartbeat(group, context, request, CLIENT, async () => null)
      )
    )
    return response.activeTasks?.flatMap(each => each.partitions)
  }
  t.strictSame(await partitionsAfterJoin(1), [0, 1, 2, 3])
  t.strictSame(await partitionsAfterJoin(0), [])
})
