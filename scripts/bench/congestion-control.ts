// Gives all subjects the same congestion control. moldau switches to Reno for large fetches from the same machine, and
// Apache Kafka keeps the system's choice. So the benchmark runs in a network namespace of its own whose default is
// Reno. The settings of the machine stay as they are.
import { existsSync, readFileSync } from 'node:fs'
import { restartInNamespace } from './namespace.ts'

const SETTING = '/proc/sys/net/ipv4/tcp_congestion_control'
export const SET_RENO = `echo reno > ${SETTING}`

export function congestionControl(): string {
  return existsSync(SETTING) ? readFileSync(SETTING, 'utf8').trim() : 'unknown'
}

/** Runs this command again with Reno, and exits when that has ended. Returns if Reno is the default already, or if the
 *  system allows no namespace. `kafka` is the program that starts Apache Kafka, if that is a subject. */
export async function restartWithReno(kafka: string | undefined): Promise<void> {
  if (congestionControl() === 'reno') return
  await restartInNamespace(SET_RENO, kafka)
  console.error(`bench: no network namespace could be made, so the congestion control is ${congestionControl()}`)
}
