// Gives all subjects the same congestion control. moldau switches to Reno for large fetches from the same machine, and
// Apache Kafka keeps the system's choice. So the benchmark runs in a network namespace of its own whose default is
// Reno. The settings of the machine stay as they are.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { kafkaJars } from '../kafka/java-program.ts'
import { atWorst } from './subjects/launch.ts'

const SETTING = '/proc/sys/net/ipv4/tcp_congestion_control'

export function congestionControl(): string {
  return existsSync(SETTING) ? readFileSync(SETTING, 'utf8').trim() : 'unknown'
}

/** Runs this command again with Reno, and exits when that has ended. Returns if Reno is the default already, or if the
 *  system allows no namespace. `kafka` is the program that starts Apache Kafka, if that is a subject. */
export async function restartWithReno(kafka: string | undefined): Promise<void> {
  if (congestionControl() === 'reno') return
  const user = process.getuid?.() === 0 ? [] : ['--map-root-user']
  const words = [...user, '--net', 'sh', '-c', `ip link set lo up && echo reno > ${SETTING} && exec "$@"`, 'sh']
  if (spawnSync('unshare', [...words, 'true']).status !== 0) {
    console.error(`bench: no network namespace could be made, so the congestion control is ${congestionControl()}`)
    return
  }
  // The program downloads Kafka at its first use, and the namespace reaches no other machine.
  if (kafka !== undefined && existsSync(kafka)) await kafkaJars({ program: resolve(kafka) })
  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  const child = spawn('unshare', [...words, ...command], { stdio: 'inherit' })
  atWorst(() => child.kill('SIGTERM'))
  const [code] = await once(child, 'exit')
  process.exit(code ?? 1)
}
