// Brokers in the process of the test, with their logs kept for the case that a test fails.
import { createLogger, type Logger } from '../../broker/runtime/logger.ts'
import * as kit from '../../clients/index.ts'
import { KEEPS_LOGS, keepLog } from './logs.ts'

const logLevel = KEEPS_LOGS ? 'info' : 'silent'

export const startBroker: typeof kit.startBroker = options => kit.startBroker({ logLevel, ...options })
export const startCluster: typeof kit.startCluster = options => kit.startCluster({ logLevel, ...options })

/** For a broker that is started without the test kit. Each event is also added to `events`. */
export function testLogger(events: object[]): Logger {
  const write = (line: string): void => {
    keepLog('broker', line)
    events.push(JSON.parse(line))
  }
  return createLogger({ level: 'info', to: { write } })
}
