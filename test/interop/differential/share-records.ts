// Compares moldau with Apache Kafka: share sessions, and how the records of a share group are acquired and acknowledged.
import { alterShareGroupOffsets } from '../../../protocol/messages/alter-share-group-offsets.ts'
import { describeShareGroupOffsets } from '../../../protocol/messages/describe-share-group-offsets.ts'
import { shareAcknowledge } from '../../../protocol/messages/share-acknowledge.ts'
import { shareFetch } from '../../../protocol/messages/share-fetch.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import { queueOn, startingAt } from './share-groups.ts'
import type { Scenario, Stage } from './stage.ts'

const ACCEPT = 1
const RELEASE = 2
const REJECT = 3
const RENEW = 4

type Range = readonly [firstOffset: number, lastOffset: number, ...types: number[]]

/**
 * Returns functions for the requests of one member. Each request takes the next session epoch unless the caller passes
 * an epoch.
 */
async function memberOn(stage: Stage, version: number) {
  const { groupId, topicId } = await queueOn(stage)
  await stage.send(alterShareGroupOffsets, 0, { groupId, topics: [startingAt(stage.tag, 0, 0)] })
  let epoch = 0
  const request = (ranges: Range[], more: RequestDraft<typeof shareFetch>) => {
    const acknowledgementBatches = ranges.map(([firstOffset, lastOffset, ...acknowledgeTypes]) => ({
      firstOffset,
      lastOffset,
      acknowledgeTypes
    }))
    const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
    const limits = { maxWaitMs: 10_000, minBytes: 1, maxRecords: 2, batchSize: 500 }
    return { groupId, memberId: 'a', topics, ...limits, ...more, shareSessionEpoch: more.shareSessionEpoch ?? epoch++ }
  }
  return {
    topicId,
    fetch: (what: string, ranges: Range[] = [], more = {}) =>
      stage.call(what, shareFetch, version, request(ranges, more)),
    acknowledge: (what: string, ranges: Range[], more = {}) =>
      stage.call(what, shareAcknowledge, version, request(ranges, more)),
    describe: (what: string) => stage.call(what, describeShareGroupOffsets, 1, { groups: [{ groupId, topics: null }] })
  }
}

const sessions: Scenario = {
  name: 'share-sessions',
  api: shareFetch,
  async play(stage, version) {
    const { topicId, fetch, acknowledge } = await memberOn(stage, version)
    for (const shareSessionEpoch of [1, -1, 0]) {
      await fetch(`no session, epoch ${shareSessionEpoch}`, [[0, 0, ACCEPT]], { shareSessionEpoch })
      await acknowledge(`no session, epoch ${shareSessionEpoch}`, [[0, 0, ACCEPT]], { shareSessionEpoch })
    }
    await fetch('no member id', [], { shareSessionEpoch: 0, memberId: '' })
    await fetch('no group id', [], { shareSessionEpoch: 0, groupId: null })
    await fetch('opens')
    await fetch('wrong epoch', [], { shareSessionEpoch: 7 })
    await fetch('partition of the session', [], { topics: [] })
    const only = (id: string, partitionIndex: number) => ({
      shareSessionEpoch: 0,
      maxWaitMs: 500,
      topics: [{ topicId: id, partitions: [{ partitionIndex }] }]
    })
    // Acquires the remaining records. The first fetch of the next session then has to wait until closing this session
    // has released the records.
    await fetch('last batch')
    await acknowledge('closes', [], { shareSessionEpoch: -1, topics: [] })
    await fetch('released by closing', [], { shareSessionEpoch: 0 })
    await fetch('forgotten', [], {
      shareSessionEpoch: 1,
      topics: [],
      forgottenTopicsData: [{ topicId, partitions: [0] }],
      maxWaitMs: 10
    })
    await fetch('unknown partition', [], only(topicId, 9))
    await fetch('unknown topic', [], only('AQIDBAUGBwgREhMUFRYXGA', 0))
  }
}

const acknowledgements: Scenario = {
  name: 'share-acknowledgements',
  api: shareAcknowledge,
  async play(stage, version) {
    const { fetch, acknowledge, describe } = await memberOn(stage, version)
    await fetch('first batch')
    await acknowledge('never acquired', [[7, 8, ACCEPT]])
    await acknowledge('reversed range', [[2, 0, ACCEPT]])
    await acknowledge('too few types', [[0, 2, ACCEPT, ACCEPT]])
    await acknowledge('unknown type', [[0, 2, 9]])
    await acknowledge('descending ranges', [
      [2, 2, ACCEPT],
      [0, 0, ACCEPT]
    ])
    await acknowledge('renewal without the flag', [[0, 2, RENEW]])
    if (version >= 2) await acknowledge('renewal', [[0, 2, RENEW]], { isRenewAck: true })
    await acknowledge('one of each', [[0, 2, ACCEPT, RELEASE, REJECT]])
    await acknowledge('released', [[1, 1, ACCEPT]])
    await acknowledge('before the start', [[0, 0, ACCEPT]])
    await describe('one record is released')
    await fetch('second delivery', [], { maxRecords: 1 })
    await acknowledge('accepted', [[1, 1, ACCEPT]])
    await fetch('record limit', [], version >= 2 ? { shareAcquireMode: 1 } : {})
    await fetch('with acknowledgements', [[3, 4, ACCEPT]], { maxRecords: 1 })
  }
}

export const shareRecordScenarios: Scenario[] = [sessions, acknowledgements]
