// Checks settings against each other. If settings conflict or are not supported, the broker does not start
// (KafkaConfig.scala, validateValues).
import { MoldauError } from '../../protocol/failure.ts'
import { parseFirstTopics } from './first-topics.ts'
import { STANDARD_AUTHORIZER } from './settings/security.ts'
import type { BrokerKey, ValueOf } from './settings/table.ts'

export interface Settings {
  get<K extends BrokerKey>(key: K): ValueOf<K>
}

/** Throws ERR_CONFIG for the first conflict. */
export function checkTogether(settings: Settings): void {
  checkLimits(settings)
  parseFirstTopics(settings.get('moldau.topics'), 'moldau.topics')
  checkAuthorizer(settings.get('authorizer.class.name'))
  const refusal = encryptionRefusal(settings)
  if (refusal !== null) fail(refusal)
}

/** S3 would refuse every upload. These settings can also change while the broker runs. */
export function encryptionRefusal(settings: Settings): string | null {
  const name = 'moldau.remote.store.encryption'
  if (settings.get(name) !== 'AES256' || !settings.get(`${name}.key.id`)) return null
  return `${name}=AES256 takes no KMS key; remove ${name}.key.id, or set ${name}=aws:kms`
}

/**
 * Refuses any authorizer but the standard one. Silently using the standard authorizer instead would enforce different
 * rules than the operator configured.
 */
function checkAuthorizer(name: string): void {
  if (name === '' || name === STANDARD_AUTHORIZER) return
  fail(
    `authorizer.class.name=${name}: Java classes cannot be loaded; the built-in authorizer is ${STANDARD_AUTHORIZER}`
  )
}

function checkLimits(settings: Settings): void {
  if (!settings.get('group.coordinator.rebalance.protocols').includes('classic')) {
    fail('group.coordinator.rebalance.protocols: classic is required')
  }
  const queued = settings.get('queued.max.request.bytes')
  const largest = settings.get('socket.request.max.bytes')
  if (queued > 0 && queued < largest) {
    fail(`queued.max.request.bytes=${queued} must be at least socket.request.max.bytes (${largest}), or -1`)
  }
  if (settings.get('group.min.session.timeout.ms') > settings.get('group.max.session.timeout.ms')) {
    fail('group.min.session.timeout.ms must not be above group.max.session.timeout.ms')
  }
  if (settings.get('log.cleaner.min.compaction.lag.ms') > settings.get('log.cleaner.max.compaction.lag.ms')) {
    fail('log.cleaner.min.compaction.lag.ms must not be above log.cleaner.max.compaction.lag.ms')
  }
}

function fail(message: string): never {
  throw new MoldauError('ERR_CONFIG', message)
}
