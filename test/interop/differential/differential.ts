// Sends the same requests, in every version, to moldau and to Apache Kafka, and compares the responses. Values that
// differ between any two brokers are replaced by names. `ON_PURPOSE` contains the intended differences and their
// reasons.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import type { Checks, Suite, Target } from '../frame/suite.ts'
import { startBroker } from '../frame/target.ts'
import { noTools } from '../java/tools.ts'
import { clusterScenarios } from './cluster.ts'
import { consumerGroupScenarios } from './consumer-groups.ts'
import { compareFrames } from './frames.ts'
import { groupScenarios } from './groups.ts'
import { recordScenarios } from './records.ts'
import { shareGroupScenarios } from './share-groups.ts'
import { shareRecordScenarios } from './share-records.ts'
import { MESSAGE, type Scenario, Stage } from './stage.ts'
import { streamsGroupScenarios } from './streams-groups.ts'
import { topicScenarios } from './topics.ts'
import { transactionWriteScenarios } from './transaction-writes.ts'
import { transactionScenarios } from './transactions.ts'

const settings = {
  'group.initial.rebalance.delay.ms': '0',
  'num.partitions': '1',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  // These delays are disabled, because they would make assignments depend on the speed of the broker.
  'group.consumer.assignment.interval.ms': '0',
  'group.share.assignment.interval.ms': '0',
  'group.streams.assignment.interval.ms': '0',
  'group.streams.initial.rebalance.delay.ms': '0',
  'moldau.group.rebalance.heartbeat.interval.ms': '0',
  'auto.create.topics.enable': 'false',
  // The records are from the year 2023, and retention must not delete them.
  'log.retention.ms': '-1'
}

const scenarios: Scenario[] = [
  ...topicScenarios,
  ...recordScenarios,
  ...groupScenarios,
  ...consumerGroupScenarios,
  ...shareGroupScenarios,
  ...shareRecordScenarios,
  ...streamsGroupScenarios,
  ...clusterScenarios,
  ...transactionScenarios,
  ...transactionWriteScenarios
]

export const differential: Suite = {
  name: 'differential',
  unhealthy: 'single requests leave transactions open, jobs rejected and members silent',
  settings,
  async run(target, checks) {
    if (target.tools === undefined) return checks.skip('all', noTools)
    const program = target.tools.program
    const kafka = await startBroker({ kind: 'kafka', program }, join(target.scratch, 'kafka'), settings)
    try {
      const ranges = await rangesOf(target)
      for (const scenario of scenarios) {
        const range = ranges.get(scenario.api.key)
        if (range === undefined) {
          checks.skip(scenario.name, `${scenario.api.name} (${scenario.api.key}) is not advertised`)
          continue
        }
        for (let version = range[0]; version <= range[1]; version++) {
          if (version < (scenario.fromVersion ?? 0)) continue
          // The fast run compares only the oldest and the newest version.
          if (target.fast && version > range[0] && version < range[1]) continue
          await compare(scenario, version, target, kafka.bootstrap, checks)
        }
      }
      await compareFrames(target.bootstrap, kafka.bootstrap, checks)
    } finally {
      await kafka.stop()
    }
  }
}

/** Intended differences: a pattern for the path in the response, and the reason. */
const ON_PURPOSE: [path: RegExp, why: string][] = [
  [/^neither: Metadata/, 'an invalid topic does not affect the others in the request'],
  [/^(transactional, )?duplicate .*logAppendTimeMs/, 'a repeated batch gets the same response as the first one'],
  [
    /^(two batches|transactional, .*): Produce .*logStartOffset: -1 /,
    'the log start offset is known, so it is returned instead of -1'
  ],
  [/unknown.*: Fetch .*abortedTransactions/, 'clients ignore this field in a response with an error'],
  [/^neither: Metadata v1[23]/, 'Apache Kafka returns UNKNOWN_SERVER_ERROR for this case'],
  [
    /^unknown operation: IncrementalAlterConfigs .*errorCode/,
    'INVALID_REQUEST is more precise than UNKNOWN_SERVER_ERROR'
  ],
  [/^broker (controller\.listener\.names|process\.roles) \.synonyms/, 'both settings have a default here'],
  [
    /^broker broker\.(heartbeat\.interval|session\.timeout)\.ms /,
    'heartbeats are cheap here, and changes of a broker are reported with them'
  ],
  [
    /^broker group\.share\.(min|max)\.delivery\.count\.limit .*value: "(2" \| "1|10" \| "32767)"/,
    'a job may have one attempt, or be retried for days'
  ],
  [/^broker listener\.security\.protocol\.map \.readOnly/, 'listeners are opened only at the start'],
  [/^previous epoch: ShareGroupHeartbeat v1 .assignment/, 'the lost response may have contained the assignment'],
  [
    /^(created|initialized group): ShareGroup.*Epoch/,
    'each reset of offsets has its own epoch, which fences older writes'
  ],
  [/^unknown partition: (Read|Write)ShareGroupState .*42 \| 3/, 'the error for an unknown partition is more precise'],
  [/^after the reset: .*leaderEpoch/, 'a former partition leader stays fenced after a reset'],
  [/^no group id: DescribeShareGroupOffsets/, 'all APIs of share groups refuse an empty group id'],
  [/^one record is released: .*startOffset/, 'the start offset is stored with the write that moves it'],
  [
    /StreamsGroupHeartbeat .*(statusDetail|endpointInformationEpoch)/,
    'members only log the text, and send the epoch back'
  ]
]

async function rangesOf(target: Target): Promise<Map<number, readonly [number, number]>> {
  const stage = new Stage(target.bootstrap, '')
  const answer = await stage.ask(apiVersions, 3, { clientSoftwareName: 'interop', clientSoftwareVersion: '1' })
  await stage.close()
  if (typeof answer === 'string') throw new Error(`ApiVersions: ${answer}`)
  return new Map(answer.apiKeys.map(({ apiKey, minVersion, maxVersion }) => [apiKey, [minVersion, maxVersion]]))
}

async function compare(
  scenario: Scenario,
  version: number,
  target: Target,
  kafka: string,
  checks: Checks
): Promise<void> {
  const name = `${scenario.name} ${scenario.api.name} v${version}`
  await checks.check(name, async () => {
    // Both brokers get the same names. Each version gets new names, because the scenario runs once for each version.
    const tag = `${target.tag}-${scenario.name}-${scenario.api.name}-${version}`
    const stages = [new Stage(kafka, tag), new Stage(target.bootstrap, tag)] as const
    await Promise.all(stages.map(stage => scenario.play(stage, version)))
    await Promise.all(stages.map(stage => stage.close()))
    const differences = stages[0].answers
      .flatMap(({ step, answer }, i) => differencesOf(answer, stages[1].answers[i]?.answer, step))
      .filter(difference => !ON_PURPOSE.some(([path]) => path.test(difference)))
    assert.equal(differences.length, 0, `Apache Kafka | this broker\n${differences.slice(0, 30).join('\n')}`)
  })
}

export function differencesOf(expected: unknown, actual: unknown, path: string): string[] {
  const isTree = (value: unknown): value is Record<string, unknown> => value !== null && typeof value === 'object'
  if (isTree(expected) && isTree(actual)) {
    const keys = new Set([...Object.keys(expected), ...Object.keys(actual)])
    return [...keys].flatMap(key => differencesOf(expected[key], actual[key], `${path} .${key}`))
  }
  // If Apache Kafka has an error message, moldau may have a different message or no message. If there is no error,
  // moldau must have no message, because some clients (kafkajs) treat every message as an error.
  if (expected === MESSAGE && (actual === null || actual === MESSAGE)) return []
  return Object.is(expected, actual) ? [] : [`${path}: ${JSON.stringify(expected)} | ${JSON.stringify(actual)}`]
}
