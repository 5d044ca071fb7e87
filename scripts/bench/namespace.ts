// Runs the current command again in a network namespace of its own, in which it may change the network. The settings of
// the machine stay as they are.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readlinkSync } from 'node:fs'
import { resolve } from 'node:path'
import { kafkaJars } from '../kafka/java-program.ts'
import { atWorst } from './subjects/launch.ts'

const CURRENT = '/proc/self/ns/net'

export function isInOwnNamespace(): boolean {
  const made = process.env.BENCH_NAMESPACE
  return made !== undefined && made === readlinkSync(CURRENT)
}

/** Exits when the command has ended. Returns only if the system allows no namespace, or if the shell command `setUp`
 *  fails in it. `kafka` is the program that starts Apache Kafka, if that is a subject. */
export async function restartInNamespace(setUp: string, kafka: string | undefined): Promise<void> {
  const user = process.getuid?.() === 0 ? [] : ['--map-root-user']
  const script = `ip link set lo up && ${setUp} && export BENCH_NAMESPACE="$(readlink ${CURRENT})" && exec "$@"`
  const words = [...user, '--net', 'sh', '-c', script, 'sh']
  if (spawnSync('unshare', [...words, 'true']).status !== 0) return
  // The program downloads Kafka at its first use, and the namespace reaches no other machine.
  if (kafka !== undefined && existsSync(kafka)) await kafkaJars({ program: resolve(kafka) })
  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  const child = spawn('unshare', [...words, ...command], { stdio: 'inherit' })
  atWorst(() => child.kill('SIGTERM'))
  const [code] = await once(child, 'exit')
  process.exit(code ?? 1)
}
