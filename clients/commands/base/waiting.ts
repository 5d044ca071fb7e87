// The flag --wait: repeats an attempt until the cluster is in the state that a command needs.
import { Option } from 'commander'
import { parseAge } from '../../../broker/config/units.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { pause } from '../../cluster/pause.ts'
import { note } from './print.ts'
import { parsed } from './record-flags.ts'

const PAUSE_MS = 500

export function parseDuration(text: string): number {
  const ms = text === '0' ? 0 : parseAge(text)
  if (ms !== null) return ms
  throw new MoldauError('ERR_USAGE', `'${text}' is not a time such as 3s or 1m`)
}

export function waitOption(description: string): Option {
  return new Option('--wait <TIME>', description).argParser(parsed('--wait', parseDuration)).default(0, '0s')
}

/** `attempt` returns what it waits for, or null when it is done. Throws the last reason after `limitMs`. */
export async function repeatUntilDone(limitMs: number, attempt: () => Promise<string | null>): Promise<void> {
  const endMs = performance.now() + limitMs
  let noted: string | null = null
  for (let reason = await attempt(); reason !== null; reason = await attempt()) {
    if (performance.now() >= endMs) throw new MoldauError('ERR_REQUEST_FAILED', reason)
    if (reason !== noted) note(`moldau: waiting: ${reason}`)
    noted = reason
    await pause(PAUSE_MS)
  }
}
