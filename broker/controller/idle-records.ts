// The no-op records of the active controller (KIP-835). moldau's nodes need none, so they are written only while a node
// runs Apache Kafka. Kafka reports the age of the last record as its metadata lag, and the share coordinator of Kafka 4.1
// refuses all requests from its start until the next record.
import { isFailure } from '../../protocol/failure.ts'
import { recordFor } from '../../replication/controller/decision.ts'
import { kafkaNodes } from '../../replication/metadata/programs.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import type { Controller } from './controller.ts'

interface IdleParts {
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly logger: Logger
}

export function writeIdleRecords(controller: Controller, { config, clock, logger }: IdleParts): void {
  const { metadata, metadataLog } = controller
  const intervalMs = config.get('metadata.max.idle.interval.ms')
  let timer: Timer | null = null
  const isNeeded = (): boolean => controller.isActive && kafkaNodes(metadata.image, metadataLog.voters).length > 0
  const schedule = (): void => {
    if (timer === null && intervalMs > 0 && isNeeded()) timer = clock.after(intervalMs, () => void write())
  }
  const write = async (): Promise<void> => {
    try {
      if (isNeeded())
        await controller.decide(image => ({ records: [recordFor(image)('NoOpRecord', {})], response: null }))
    } catch (error) {
      if (!isFailure(error)) logger.error({ err: error }, 'idle-record-failed')
    }
    timer = null
    schedule()
  }
  controller.onActivation(schedule)
  metadata.onChange((_, delta) => {
    if (delta.brokers.size + delta.controllers.size > 0) schedule()
  })
}
