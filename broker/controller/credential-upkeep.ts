// Background work of the active controller on credentials: it creates the users of moldau.first.users, and removes
// expired delegation tokens.
import { isFailure } from '../../protocol/failure.ts'
import { decideRemoveExpiredTokens } from '../../replication/controller/security/delegation-tokens.ts'
import { decideFirstUsers } from '../../replication/controller/security/scram-users.ts'
import { expiryMs } from '../../storage/files/storage-clock.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import type { FirstUser } from '../security/first-users.ts'
import type { Controller } from './controller.ts'

interface UpkeepParts {
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly logger: Logger
  readonly firstUsers: readonly FirstUser[]
}

export function keepUpCredentials(controller: Controller, { config, clock, logger, firstUsers }: UpkeepParts): void {
  let timer: Timer | null = null
  const failed = (error: unknown): void => {
    if (!isFailure(error, 'ERR_NOT_CONTROLLER')) logger.error({ err: error }, 'credential-upkeep-failed')
  }
  const tellMissing = (names: readonly string[]): void => {
    const warning = `moldau.first.users does not create ${names.join(', ')}, because the cluster has other SCRAM users`
    if (names.length > 0) logger.warn({ warning }, 'settings')
  }
  const removeExpired = (): void => {
    timer?.cancel()
    if (!controller.isActive) return
    controller.decide(image => decideRemoveExpiredTokens(image, expiryMs(clock))).catch(failed)
    timer = clock.after(config.get('delegation.token.expiry.check.interval.ms'), removeExpired)
  }
  controller.onActivation(() => {
    if (firstUsers.length > 0) controller.decide(image => decideFirstUsers(image, firstUsers)).then(tellMissing, failed)
    if (config.get('delegation.token.secret.key')) removeExpired()
  })
}
