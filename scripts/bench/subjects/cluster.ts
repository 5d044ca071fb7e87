// Subjects with three brokers, of moldau or of Apache Kafka. The brokers start when the first row needs them.

import { existsSync, rmSync } from 'node:fs'
import { resolve } from 'node:path'
import { LocalCluster } from '../../../clients/launch/processes/cluster.ts'
import { layOutAnywhere, reserveRange } from '../../../clients/launch/processes/layout.ts'
import { Watch } from '../../../clients/launch/processes/watch.ts'
import { KAFKA_PREREQUISITES } from '../../kafka/launcher.ts'
import { untilInSync } from '../client/preparation.ts'
import { failWith } from '../options.ts'
import type { Nodes } from '../workload.ts'
import { atWorst, freshDirectory, KafkaHome } from './launch.ts'
import { DEFAULT_DIRECTORY, type Subject } from './subject.ts'

const COUNT = 3
const OWN_PROGRAM = resolve(import.meta.dirname, '../../../build/bin/moldau.cjs')

/** `build` is `moldau` for this build, or the directory of another one. */
export function programIn(build = 'moldau'): string {
  const program = build === 'moldau' ? OWN_PROGRAM : resolve(build, 'bin/moldau.cjs')
  return existsSync(program) ? program : failWith(`no subject or directory with a build is called ${build}; see --help`)
}

/** Scans the brokers' log output, and collects the brokers that were fenced although no fault was injected into
 *  them. */
export class FencingCount {
  readonly unexplained: string[] = []
  readonly #struck = new Set<number>()

  struck(nodeId: number): void {
    this.#struck.add(nodeId)
  }

  healed(): void {
    this.#struck.clear()
  }

  readonly onLine = (nodeId: number, line: string): void => {
    if (!line.includes('"broker-session-expired"')) return
    const { brokerId, why } = JSON.parse(line) as { brokerId: number; why: string }
    if (!this.#struck.has(brokerId)) this.unexplained.push(`broker ${brokerId} (${why}, in the log of node ${nodeId})`)
  }
}

function subjectOf(name: string, start: (directory: string) => Promise<Nodes>): Subject {
  let running: Promise<Nodes> | undefined
  let directory: string | undefined
  let started: Nodes | undefined
  const nodes = async () => {
    directory ??= freshDirectory(DEFAULT_DIRECTORY)
    running ??= start(directory)
    started = await running
    return started
  }
  return {
    name,
    // `--warm` is the same for all clusters.
    isVirtualMachine: false,
    isFloor: false,
    launch: null,
    place: async () => {
      const all = await nodes()
      await untilInSync(all)
      const { host, port } = all.places[0]!
      return { bootstrap: `${host}:${port}`, pids: all.pids(), configs: {}, isFloor: false, replicas: COUNT }
    },
    nodes,
    takeNotes: () => started?.takeUnexplained().map(each => `fenced without a fault: ${each}`) ?? [],
    end: async () => {
      // The rows have reported a failed start.
      await (await running?.catch(() => undefined))?.end()
      if (directory !== undefined) rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
    }
  }
}

export function moldauClusterOf(name: string, settings: readonly string[], program = OWN_PROGRAM): Subject {
  return subjectOf(name, directory => startMoldau(program, directory, settings))
}

export function kafkaClusterOf(name: string, program: string, settings: readonly string[]): Subject {
  return subjectOf(name, directory => startKafka(new KafkaHome(program, directory), settings))
}

/** `name` is `kafka`, `moldau`, or the directory of another build. `kafka` is the program that starts Apache Kafka. */
export function clusterMakerOf(name: string, kafka: string | undefined, settings: readonly string[]): () => Subject {
  if (name === 'kafka') {
    const program = kafka ?? failWith(KAFKA_PREREQUISITES)
    return () => kafkaClusterOf(name, program, settings)
  }
  const program = programIn(name)
  return () => moldauClusterOf(name, settings, program)
}

async function startMoldau(program: string, directory: string, settings: readonly string[]): Promise<Nodes> {
  const places = await layOutAnywhere({ directory, brokers: COUNT, set: settings })
  const fencings = new FencingCount()
  const cluster = new LocalCluster({
    nodes: places,
    command: [process.execPath, program],
    onLine: fencings.onLine,
    onFailed: (nodeId, reason) => console.error(`node ${nodeId} ended by itself: ${reason}`)
  })
  atWorst(() => {
    for (const each of cluster.processes) void each.kill()
  })
  await cluster.start()
  const struck = (nodeId: number) => {
    fencings.struck(nodeId)
    return cluster.process(nodeId)
  }
  return {
    isKafka: false,
    places,
    watch: cluster.watch,
    pids: () => cluster.processes.flatMap(({ pid }) => pid ?? []),
    kill: async nodeId => void struck(nodeId).kill(),
    pause: async nodeId => struck(nodeId).pause(),
    resume: async nodeId => cluster.process(nodeId).resume(),
    stop: nodeId => struck(nodeId).stop(),
    start: async nodeId => {
      // Wait for the old process to exit: it may still be running just after SIGKILL.
      await cluster.process(nodeId).kill()
      void cluster.process(nodeId).start()
    },
    healed: () => fencings.healed(),
    takeUnexplained: () => fencings.unexplained.splice(0),
    end: async () => {
      // A clean stop would write the indexes of thousands of logs that are deleted next.
      await Promise.all(cluster.processes.map(each => each.kill()))
      await cluster.stop()
    }
  }
}

async function startKafka(home: KafkaHome, settings: readonly string[]): Promise<Nodes> {
  const port = await reserveRange(COUNT)
  await home.start(port, settings, COUNT)
  const places = Array.from({ length: COUNT }, (_, n) => ({ nodeId: n + 1, host: '127.0.0.1', port: port + n }))
  const signal = (name: NodeJS.Signals) => async (nodeId: number) => void process.kill(home.pidOf(nodeId), name)
  const watch = new Watch()
  return {
    isKafka: true,
    places,
    watch,
    pids: () => places.map(({ nodeId }) => home.pidOf(nodeId)),
    kill: signal('SIGKILL'),
    pause: signal('SIGSTOP'),
    resume: signal('SIGCONT'),
    stop: nodeId => home.stop(nodeId),
    start: nodeId => home.restart(nodeId),
    healed: () => {},
    takeUnexplained: () => [],
    end: () => {
      watch.close()
      return home.stop()
    }
  }
}
