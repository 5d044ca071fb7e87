// Requests that prepare or inspect a cluster. `bootstrap` contains the addresses of all its brokers, and a change is
// complete when every broker knows of the change.
import assert from 'node:assert/strict'
import { connect } from '../../../clients/connection.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { createTopics as createTopicsApi } from '../../../protocol/messages/create-topics.ts'
import { describeProducers } from '../../../protocol/messages/describe-producers.ts'
import { updateFeatures } from '../../../protocol/messages/update-features.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import { until } from './suite.ts'

const LIMIT_MS = 60_000
const UPGRADE = 1
const SAFE_DOWNGRADE = 2

export async function sendToFirst<A extends Api>(
  bootstrap: string,
  api: A,
  version: number,
  request: RequestDraft<A>
): Promise<ResponseOf<A>> {
  const [host = '', port = ''] = bootstrap.split(/[:,]/)
  const connection = await connect(host, Number(port))
  try {
    return await connection.send(api, version, request)
  } finally {
    connection.destroy()
  }
}

export function sendToEach<A extends Api>(
  bootstrap: string,
  api: A,
  version: number,
  request: RequestDraft<A>
): Promise<ResponseOf<A>[]> {
  return Promise.all(bootstrap.split(',').map(address => sendToFirst(address, api, version, request)))
}

/** Creates topics with a replica on every broker. */
export async function createTopics(
  bootstrap: string,
  names: string[],
  numPartitions = 1,
  settings: Record<string, string> = {}
): Promise<void> {
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value }))
  const topics = names.map(name => ({ name, numPartitions, replicationFactor: bootstrap.split(',').length, configs }))
  const created = await sendToFirst(bootstrap, createTopicsApi, 7, { topics, timeoutMs: LIMIT_MS })
  for (const { errorCode, errorMessage } of created.topics) assert.equal(errorCode, 0, errorMessage ?? '')
  const request = { topics: names.map(name => ({ name, partitionIndexes: [...Array(numPartitions).keys()] })) }
  await until(`all replicas of ${names}`, LIMIT_MS, async () => {
    const responses = await sendToEach(bootstrap, describeProducers, 0, request)
    const partitions = responses.flatMap(each => each.topics).flatMap(each => each.partitions)
    return partitions.every(each => each.errorCode === 0) || undefined
  })
}

/** Raises the level of a feature, or lowers it to 0. */
export async function setLevel(bootstrap: string, feature: string, level: number): Promise<void> {
  const featureUpdates = [{ feature, maxVersionLevel: level, upgradeType: level === 0 ? SAFE_DOWNGRADE : UPGRADE }]
  const { errorCode, errorMessage } = await sendToFirst(bootstrap, updateFeatures, 2, {
    timeoutMs: LIMIT_MS,
    featureUpdates
  })
  assert.equal(errorCode, 0, errorMessage ?? '')
  await until(`${feature} ${level} on all brokers`, LIMIT_MS, async () => {
    const responses = await sendToEach(bootstrap, apiVersions, 4, {
      clientSoftwareName: 'interop',
      clientSoftwareVersion: '1'
    })
    const levels = responses.map(
      each => each.finalizedFeatures.find(({ name }) => name === feature)?.maxVersionLevel ?? 0
    )
    return levels.every(each => each === level) || undefined
  })
}
