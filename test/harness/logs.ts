// The logs of the brokers that tests start. They go to standard error, which the runner keeps apart, and prints for a
// test that fails. Without the runner they are dropped, unless TEST_LOGS is 1.
import { writeSync } from 'node:fs'

export const KEEPS_LOGS = process.env.TEST_LOGS === '1'

/** `source` names the broker or program. */
export function keepLog(source: string, text: string): void {
  if (!KEEPS_LOGS) return
  const lines = text.split('\n').filter(line => line !== '')
  writeSync(2, lines.map(line => `${source}: ${line}\n`).join(''))
}
