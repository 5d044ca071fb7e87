// The rules for changes of topics and their partitions.
import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { alterPartitionReassignments } from '../../../protocol/messages/alter-partition-reassignments.ts'
import { alterReplicaLogDirs } from '../../../protocol/messages/alter-replica-log-dirs.ts'
import { createPartitions } from '../../../protocol/messages/create-partitions.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { electLeaders } from '../../../protocol/messages/elect-leaders.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { shownSettings } from '../../audit/secrets.ts'
import { byPartition, codeOf, finderOf, ofPartitions, rule } from './rule.ts'

const UNCLEAN_ELECTION = 1

const ofTopic = (action: string, name: string, details: object) => ({ resource: 'topic', name, action, details })
/** In a request, -1 asks for the default. A response has -1 if its version or the caller's permissions hide the number. */
const firstKnown = (...counts: (number | undefined)[]) => counts.find(each => each !== undefined && each > 0)

const forCreateTopics = rule(createTopics, ({ topics }) => response => {
  const find = finderOf(response.topics, each => each.name)
  return topics.map(({ name, numPartitions, replicationFactor, assignments, configs }) => {
    const result = find(name)
    const details = {
      partitions: firstKnown(result?.numPartitions, numPartitions, assignments.length),
      replicationFactor: firstKnown(result?.replicationFactor, replicationFactor, assignments[0]?.brokerIds.length),
      set: shownSettings('topic', configs)
    }
    return { ...ofTopic('create', name, details), errorCode: codeOf(response, result) }
  })
})

const forDeleteTopics = rule(deleteTopics, ({ topics, topicNames }, _context, { metadata: { image } }) => {
  const asked = [...topics, ...topicNames.map(name => ({ name, topicId: ZERO_UUID }))].map(each => ({
    ...each,
    known: each.name === null ? image.topicsById.get(each.topicId) : image.topicsByName.get(each.name)
  }))
  return response => {
    const byName = finderOf(response.responses, each => each.name)
    const byId = finderOf(response.responses, each => each.topicId)
    return asked.flatMap(({ name, topicId, known }) => {
      const result = name === null ? byId(topicId) : byName(name)
      // A topic that is named both by its name and by its id is refused with one result.
      if (result === undefined && response.responses?.length) return []
      const change = ofTopic('delete', name ?? known?.name ?? result?.name ?? topicId, { topicId: known?.topicId })
      return { ...change, errorCode: codeOf(response, result) }
    })
  }
})

const forCreatePartitions = rule(createPartitions, ({ topics }) => response => {
  const find = finderOf(response.results, each => each.name)
  return topics.map(({ name, count }) => ({
    ...ofTopic('add-partitions', name, { partitions: count }),
    errorCode: codeOf(response, find(name))
  }))
})

const forDeleteRecords = rule(deleteRecords, ({ topics }, _context, services) => {
  const ledHere = topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.filter(
      each => services.partitions.locate(name, null, each.partitionIndex).partition !== null
    )
  }))
  return response => {
    const find = finderOf(response.topics, each => each.name)
    return ledHere.flatMap(({ name, partitions }) =>
      ofPartitions(partitions, response, find(name), alike =>
        ofTopic('delete-records', name, { before: byPartition(alike, 'offset') })
      )
    )
  }
})

const forReassignments = rule(alterPartitionReassignments, ({ topics }) => response => {
  const find = finderOf(response.responses, each => each.name)
  return topics.flatMap(({ name, partitions }) =>
    ofPartitions(partitions, response, find(name), alike =>
      ofTopic('reassign', name, { replicas: byPartition(alike, 'replicas') })
    )
  )
})

/** Only the response names the partitions of an election in all topics. */
const forElectLeaders = rule(electLeaders, ({ electionType, topicPartitions }) => response => {
  const { errorCode, replicaElectionResults: topics = [] } = response
  const type = electionType === UNCLEAN_ELECTION ? 'unclean' : 'preferred'
  if (errorCode) {
    const asked = topicPartitions ?? [{ topic: '*', partitions: undefined }]
    return asked.map(({ topic, partitions }) => ({
      ...ofTopic('elect-leaders', topic, { type, partitions }),
      errorCode
    }))
  }
  return topics.flatMap(({ topic = '', partitionResult = [] }) =>
    [...groupedBy(partitionResult, each => codeOf(response, each))].map(([code, alike]) => ({
      ...ofTopic('elect-leaders', topic, { type, partitions: alike.map(each => each.partitionId) }),
      errorCode: code
    }))
  )
})

/** The handler waits for nothing, so no outcome is unknown. */
const forLogDirs = rule(alterReplicaLogDirs, ({ dirs }, _context, { nodeId }) => response => {
  const results = response.results?.flatMap(({ topicName, partitions = [] }) =>
    partitions.map(each => ({ ...each, topicName }))
  )
  const find = finderOf(results, each => `${each.partitionIndex} ${each.topicName}`)
  return dirs.flatMap(({ path, topics }) =>
    topics.flatMap(({ name, partitions }) => {
      const moved = partitions.filter(index => codeOf(response, find(`${index} ${name}`)) === ErrorCode.NONE)
      const change = ofTopic('move-to-directory', name, { broker: nodeId, directory: path, partitions: moved })
      return moved.length === 0 ? [] : { ...change, errorCode: ErrorCode.NONE }
    })
  )
})

export const FOR_TOPICS = [
  forCreateTopics,
  forDeleteTopics,
  forCreatePartitions,
  forDeleteRecords,
  forReassignments,
  forElectLeaders,
  forLogDirs
]
