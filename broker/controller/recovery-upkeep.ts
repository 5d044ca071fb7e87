// Background work of the active controller after `moldau quorum recover`: it restores min.insync.replicas.
import { isFailure } from '../../protocol/failure.ts'
import { decideRestoreMinIsr } from '../../replication/controller/recovery.ts'
import { loweredMinIsrsOf } from '../../replication/metadata/recovery-state.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import type { Controller } from './controller.ts'

const CHECK_MS = 1000

export function finishRecovery(
  controller: Controller,
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger }
): void {
  let timer: Timer | null = null
  const restored = (topics: readonly string[]): void => {
    if (topics.length > 0) logger.info({ topics }, 'min-insync-replicas-restored')
  }
  const failed = (error: unknown): void => {
    if (!isFailure(error, 'ERR_NOT_CONTROLLER')) logger.error({ err: error }, 'min-insync-replicas-not-restored')
  }
  const check = (): void => {
    timer?.cancel()
    if (!controller.isActive || loweredMinIsrsOf(controller.metadata.image).size === 0) return
    controller.decide(decideRestoreMinIsr).then(restored, failed)
    timer = clock.after(CHECK_MS, check)
  }
  controller.onActivation(check)
}
