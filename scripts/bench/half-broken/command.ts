// `npm run bench -- half-broken`: its options and subjects. It reports times, and judges only lost records.
import { resolve } from 'node:path'
import { findKafka, KAFKA_PREREQUISITES } from '../../kafka/launcher.ts'
import { announce, command, progress } from '../command.ts'
import { isInOwnNamespace, restartInNamespace } from '../namespace.ts'
import { chosen, JSON_OUTPUT, listOf, MARKDOWN, number, SET, text, type Values } from '../options.ts'
import { programIn } from '../subjects/cluster.ts'
import type { Launch } from '../subjects/launch.ts'
import { DEFAULT_DIRECTORY } from '../subjects/subject.ts'
import { CannotRun } from '../workload.ts'
import { MACHINES_SET_UP } from './machines.ts'
import { type PlayOptions, play } from './play.ts'
import { isWrong, type Result, tableOf } from './results.ts'
import { SCENES, type Scene } from './scenes.ts'

const OPTIONS = {
  only: text('NAME,NAME', 'run only these scenarios; "faults" selects all but busy'),
  subjects: text('NAME,NAME', 'moldau, kafka, or a directory with another build of moldau', 'moldau,kafka'),
  seconds: number('duration of a fault', 45),
  minutes: number('duration of the scenario busy', 10),
  warm: number('seconds of writes before a fault', 10),
  'sync-ms': number('added to each fsync of a healthy disk in the scenarios about disks; 0 adds nothing', 2),
  set: SET,
  directory: text('DIR', "the directory for the brokers' data during the run", DEFAULT_DIRECTORY),
  logs: text('DIR', 'keep the output of the nodes there'),
  json: JSON_OUTPUT,
  markdown: MARKDOWN
}

const NOTES = `Each scenario gets three new nodes with default settings, each in a network namespace. Two clients write to six partitions
with acks=all: one that asks all nodes for the metadata every 50 ms, and kafkajs with its defaults.

  no writes, kafkajs    each client's longest time without an acknowledgement from one partition
  p99 after             of the first client's slowest partition, from 15 s into the fault (or its last third) to its end
  lost                  acknowledged records that the logs lack in the end; any makes the exit status 1
  doctor                its first line, 10 s into the fault

Disk faults delay fsyncs, and need a C compiler. Apache Kafka fsyncs only its metadata before it acknowledges.

${listOf(SCENES)}`

const NO_NAMESPACES =
  'this system allows no network namespaces with a bridge (it needs Linux, unshare, nsenter, ip and tc)'

/** Returns why the subject is skipped, if it is. */
function launchOf(name: string, settings: readonly string[]): Launch | string {
  if (name === 'kafka') {
    const program = findKafka()
    if (program === undefined) return KAFKA_PREREQUISITES
    return { kind: 'kafka', program, settings: [], flags: [] }
  }
  return { kind: 'moldau', program: programIn(name), settings, flags: [] }
}

async function outcomeOf(scene: Scene, launch: Launch | string, options: Omit<PlayOptions, 'launch'>) {
  if (typeof launch === 'string') return { skipped: launch }
  if (!isInOwnNamespace()) return { skipped: NO_NAMESPACES }
  return await play(scene, { ...options, launch }).catch((error: Error) =>
    error instanceof CannotRun ? { skipped: error.message } : { failed: error.message }
  )
}

async function run(values: Values<typeof OPTIONS>): Promise<number> {
  const { seconds, minutes, warm, 'sync-ms': syncMs } = values
  const scenes = chosen('scene', SCENES, values.only, scene => (scene.isLoaded ? [] : ['faults']))
  const subjects = values.subjects.split(',').map(name => [name, launchOf(name, values.set)] as const)
  const hasKafka = subjects.some(([name]) => name === 'kafka')
  if (!isInOwnNamespace()) await restartInNamespace(MACHINES_SET_UP, hasKafka ? findKafka() : undefined)
  const results: Result[] = []
  for (const scene of scenes) {
    for (const [subject, launch] of subjects) {
      progress(`${scene.name}: ${subject}`)
      const outcome = await outcomeOf(scene, launch, {
        faultMs: scene.isLoaded ? minutes * 60_000 : seconds * 1000,
        warmMs: warm * 1000,
        syncMs,
        directory: resolve(values.directory),
        logs: values.logs && resolve(values.logs, `${scene.name}-${subject.replace(/\W+/g, '-')}`)
      })
      results.push({ scene: scene.name, subject, ...outcome })
      announce(`${scene.name} is done for ${subject}`)
    }
  }
  console.log(values.json ? JSON.stringify(results, null, 2) : tableOf(results, values.markdown))
  return results.some(isWrong) ? 1 : 0
}

export const benchHalfBroken = command({
  usage: 'npm run bench -- half-broken [options]',
  options: OPTIONS,
  notes: NOTES,
  run
})
