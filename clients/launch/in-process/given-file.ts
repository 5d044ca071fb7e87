// The option `apply` of the test kit.
import { fileURLToPath } from 'node:url'
import type { Broker } from '../../../broker/broker.ts'
import { pause } from '../../cluster/pause.ts'
import { checkValue, START_RULES } from './arguments.ts'
import { accessTo, withRemote } from './records.ts'

const SPREAD_ROUNDS = 2000
const SPREAD_PAUSE_MS = 5

/** Validates the file, and returns the function that applies it once the brokers run. */
export async function prepareFile(
  file: string | URL | undefined
): Promise<(brokers: readonly Broker[]) => Promise<void>> {
  if (file === undefined) return async () => {}
  checkValue('apply', 'the option', file, START_RULES.apply)
  const { prepareApply } = await import('../local-apply.ts')
  const apply = prepareApply(typeof file === 'string' ? file : fileURLToPath(file.href), 'apply')
  return async brokers => {
    const report = (change: string): void => brokers[0]!.services.logger.info({ change }, 'file-applied')
    await withRemote(accessTo(brokers), remote => apply(remote, { brokers: brokers.length }, report))
    await untilKnownToAll(brokers)
  }
}

/** Clients do not retry a refused login or a missing permission, and their first request may go to any broker. */
async function untilKnownToAll(brokers: readonly Broker[]): Promise<void> {
  const offsets = (): number[] => brokers.map(each => each.services.metadata.endOffset)
  const newest = Math.max(...offsets())
  for (let round = 0; round < SPREAD_ROUNDS && Math.min(...offsets()) < newest; round++) {
    await pause(SPREAD_PAUSE_MS)
  }
}
