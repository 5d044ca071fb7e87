// `npm run bench -- half-broken`: its options and subjects. It reports times, and judges only lost records.
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { findKafka, KAFKA_PREREQUISITES } from '../../kafka/launcher.ts'
import { announce, failWith, progress } from '../command.ts'
import { isInOwnNamespace, restartInNamespace } from '../namespace.ts'
import { OWN_PROGRAM } from '../subjects/cluster.ts'
import type { Launch } from '../subjects/launch.ts'
import { DEFAULT_DIRECTORY } from '../subjects/subject.ts'
import { CannotRun } from '../workload.ts'
import { MACHINES_SET_UP } from './machines.ts'
import { type PlayOptions, play } from './play.ts'
import { isWrong, type Result, tableOf } from './results.ts'
import { SCENES, type Scene } from './scenes.ts'

const OPTIONS = {
  only: { type: 'string' },
  subjects: { type: 'string', default: 'moldau,kafka' },
  seconds: { type: 'string', default: '45' },
  minutes: { type: 'string', default: '10' },
  warm: { type: 'string', default: '10' },
  'sync-ms': { type: 'string', default: '2' },
  set: { type: 'string', multiple: true },
  directory: { type: 'string', default: DEFAULT_DIRECTORY },
  logs: { type: 'string' },
  json: { type: 'boolean', default: false },
  markdown: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false }
} as const

const HELP = `npm run bench -- half-broken [options]

  --only NAME,NAME      run only these scenarios; "faults" selects all but busy
  --subjects NAME,NAME  moldau, kafka, or a directory with another build of moldau (moldau,kafka)
  --seconds N           duration of a fault (45)
  --minutes N           duration of the scenario busy (10)
  --warm N              seconds of writes before a fault (10)
  --sync-ms N           added to each fsync of a healthy disk in the scenarios about disks (2); 0 leaves the disk as it is
  --set KEY=VALUE       a setting of moldau; may be repeated
  --directory DIR       the directory for the brokers' data during the run
  --logs DIR            keep the output of the nodes there
  --json, --markdown    print JSON or Markdown instead of a table

Each scenario gets three new nodes with default settings, each in a network namespace. Two clients write to six partitions
with acks=all: one that asks all nodes for the metadata every 50 ms, and kafkajs with its defaults.

  no writes, kafkajs    each client's longest time without an acknowledgement from one partition
  p99 after             of the first client's slowest partition, from 15 s into the fault (or its last third) to its end
  lost                  acknowledged records that the logs lack in the end; any makes the exit status 1
  doctor                its first line, 10 s into the fault

Disk faults delay fsyncs, and need a C compiler. Apache Kafka fsyncs only its metadata before it acknowledges.
`

const NO_NAMESPACES =
  'this system allows no network namespaces with a bridge (it needs Linux, unshare, nsenter, ip and tc)'

function scenesOf(only: string | undefined): readonly Scene[] {
  const names = only?.split(',') ?? SCENES.map(each => each.name)
  const isOf = (scene: Scene, name: string) => scene.name === name || (name === 'faults' && !scene.isLoaded)
  const unknown = names.find(name => !SCENES.some(scene => isOf(scene, name)))
  if (unknown !== undefined) failWith(`no scene is called ${unknown}; --help lists them`)
  return SCENES.filter(scene => names.some(name => isOf(scene, name)))
}

/** Returns why the subject is skipped, if it is. */
function launchOf(name: string, settings: readonly string[]): Launch | string {
  if (name === 'kafka') {
    const program = findKafka()
    if (program === undefined) return KAFKA_PREREQUISITES
    return { kind: 'kafka', program, settings: [], flags: [] }
  }
  const program = name === 'moldau' ? OWN_PROGRAM : resolve(name, 'bin/moldau.cjs')
  if (!existsSync(program)) failWith(`--subjects takes moldau, kafka or a directory with a build, not ${name}`)
  return { kind: 'moldau', program, settings, flags: [] }
}

async function outcomeOf(scene: Scene, launch: Launch | string, options: Omit<PlayOptions, 'launch'>) {
  if (typeof launch === 'string') return { skipped: launch }
  if (!isInOwnNamespace()) return { skipped: NO_NAMESPACES }
  return await play(scene, { ...options, launch }).catch((error: Error) =>
    error instanceof CannotRun ? { skipped: error.message } : { failed: error.message }
  )
}

/** Returns the exit status. */
export async function benchHalfBroken(args: string[]): Promise<number> {
  const { values } = parseArgs({ args, options: OPTIONS })
  if (values.help) {
    console.log(`${HELP}\n${SCENES.map(({ name, what }) => `  ${name.padEnd(24)} ${what}`).join('\n')}`)
    return 0
  }
  const [seconds, minutes, warm, syncMs] = (['seconds', 'minutes', 'warm', 'sync-ms'] as const).map(flag =>
    Number(values[flag]) >= 0 ? Number(values[flag]) : failWith(`--${flag} takes a number, not ${values[flag]}`)
  ) as [number, number, number, number]
  const scenes = scenesOf(values.only)
  const subjects = values.subjects.split(',').map(name => [name, launchOf(name, values.set ?? [])] as const)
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
