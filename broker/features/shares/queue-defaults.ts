// Has the controller store the default settings of a queue, for a worker that may only read its group and its topics.
import type { ArgumentOf } from '../../../protocol/calls/calls.ts'
import { ResourceType } from '../../../protocol/constants.ts'
import {
  DEAD_LETTER_PREFIX,
  DEAD_LETTER_TOPIC,
  DEAD_LETTERS_SINCE,
  deadLetterTopicNames
} from '../../../protocol/dead-letters.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { DONE, type Outcome, refused } from '../../../replication/controller/decision.ts'
import {
  ISOLATION,
  lacksQueueDefaults,
  type QueueDefaultsStep
} from '../../../replication/controller/queue-defaults.ts'
import { whenShown } from '../../controller/shown.ts'
import { stepRequest } from '../../controller/steps.ts'
import { errorCodeOf } from '../../net/error-code.ts'
import { AUTO_CREATE, limitsForLetters } from './dead-letter-topics.ts'
import type { ShareParts } from './parts.ts'
import { shareVersion } from './settings.ts'

type Request = ArgumentOf<'queueDefaultsRequest'>
type Parts = Pick<ShareParts, 'config' | 'clock' | 'metadata' | 'channel' | 'brokerEpoch'>

export interface StoredDefaults extends Outcome {
  readonly isChanged: boolean
  readonly deadLetterTopic: string | null
  readonly isolation: string | null
}

const KAFKA_CONTROLLER = refused(ErrorCode.UNSUPPORTED_VERSION, 'the active controller runs Apache Kafka')

/** Needs no controller if the group has its settings. Resolves when this broker applies them. */
export async function storeQueueDefaults(request: Request, parts: Parts): Promise<StoredDefaults> {
  const step = stepOf(request, parts)
  const isLacking = lacksQueueDefaults(parts.metadata.image, step)
  const outcome = isLacking ? await take(step, parts) : DONE
  const own = parts.metadata.image.configs(ResourceType.GROUP, request.group)
  return {
    ...outcome,
    isChanged: isLacking && outcome.errorCode === ErrorCode.NONE,
    deadLetterTopic: own.get(DEAD_LETTER_TOPIC) ?? null,
    isolation: own.get(ISOLATION)?.trim().toLowerCase() ?? null
  }
}

function stepOf({ group, topics, deadLetters, setsIsolation, raisesLimits }: Request, parts: Parts): QueueDefaultsStep {
  const { config } = parts
  const names = deadLetterTopicNames(config.get(DEAD_LETTER_PREFIX), group)
  const acceptable = deadLetters === 'preferred-topic' ? names.slice(0, 1) : deadLetters === 'any-topic' ? names : []
  // The setting is false by default, as in Kafka. Only an operator's own false forbids the topic.
  const mayCreate = config.get(AUTO_CREATE) || !config.isGiven(AUTO_CREATE)
  return {
    groupId: group,
    setsIsolation,
    raisesLimits,
    topicNames: shareVersion(parts) >= DEAD_LETTERS_SINCE ? acceptable : [],
    topicConfigs: mayCreate ? limitsForLetters(topics, parts) : null
  }
}

async function take(step: QueueDefaultsStep, parts: Parts): Promise<Outcome> {
  const { config, channel, brokerEpoch } = parts
  try {
    const request = stepRequest({ nodeId: config.nodeId, brokerEpoch }, 'queueDefaultsStep', step)
    const [outcome] = (await channel.alterPartition(request)).queueDefaultsOutcome
    if (outcome === undefined) return KAFKA_CONTROLLER
    await whenShown(parts, outcome.metadataEnd)
    return { errorCode: outcome.errorCode, errorMessage: outcome.errorMessage }
  } catch (error) {
    if (!isFailure(error)) throw error
    return refused(errorCodeOf(error), error.message)
  }
}
