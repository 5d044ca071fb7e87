// `npm run bench -- turns`: the longest turn of the event loop during requests that take much work.

import { pause } from '../../../clients/cluster/pause.ts'
import { LocalCluster } from '../../../clients/launch/processes/cluster.ts'
import { layOutAnywhere } from '../../../clients/launch/processes/layout.ts'
import { ClusterAdmin } from '../client/preparation.ts'
import { command, progress } from '../command.ts'
import { lookAtTurns, turnMs } from '../load/turns.ts'
import { BUILD, count, MARKDOWN, type Values } from '../options.ts'
import { programIn } from '../subjects/cluster.ts'
import { atWorst, freshDirectory } from '../subjects/launch.ts'
import { DEFAULT_DIRECTORY } from '../subjects/subject.ts'
import { linesOf } from '../table.ts'
import { runSteps } from './steps.ts'

const OPTIONS = {
  brokers: count('broker 1 leads all partitions, and the others follow', 3),
  partitions: count('partitions of the large topic', 2000),
  build: BUILD,
  markdown: MARKDOWN
}

const NOTES = `The brokers are new, so their code is not optimized yet. Each figure is the upper bound, in milliseconds of CPU time, of
the highest bucket of moldau_loop_turn_cpu_seconds that a step has reached.`

/** For the work that follows a response. */
const SETTLE_MS = 1500
const PAUSE_MS = 500

async function run(values: Values<typeof OPTIONS>): Promise<number> {
  const { brokers, partitions } = values
  const directory = freshDirectory(DEFAULT_DIRECTORY)
  const set = ['log.cleaner.backoff.ms=500', 'moldau.disk.shared=true']
  const nodes = await layOutAnywhere({ directory, brokers, set, withConsole: true })
  const cleaned = new Set<number>()
  const cluster = new LocalCluster({
    nodes,
    command: [process.execPath, programIn(values.build)],
    onLine: (nodeId, line) => {
      if (line.includes('"log-cleaned"')) cleaned.add(nodeId)
    },
    onFailed: (nodeId, reason) => console.error(`node ${nodeId} ended by itself: ${reason}`)
  })
  const kill = () => Promise.all(cluster.processes.map(each => each.kill()))
  atWorst(() => void kill())
  await cluster.start()
  await pause(SETTLE_MS)
  const look = () => Promise.all(nodes.map(each => lookAtTurns(`http://localhost:${each.consolePort}/metrics`)))
  const body: string[][] = []
  const measure = async (name: string, work: () => Promise<unknown>): Promise<void> => {
    progress(name)
    // The second reading includes the turns of the first, which may have loaded code.
    const before = await look().then(look)
    await work()
    await pause(SETTLE_MS)
    body.push([name, ...(await look()).map((after, at) => String(turnMs(before[at]!, after, 1)))])
  }
  const pauseFollower = async (): Promise<void> => {
    if (brokers < 3) return
    cluster.process(brokers).pause()
    await pause(PAUSE_MS)
    cluster.process(brokers).resume()
  }
  const admin = await ClusterAdmin.open(`${nodes[0]!.host}:${nodes[0]!.port}`)
  await runSteps({ admin, brokerIds: nodes.map(each => each.nodeId), partitions, cleaned, measure, pauseFollower })
  admin.close()
  await kill()
  console.log(
    ['', ...linesOf(['step', ...nodes.map(each => `broker ${each.nodeId}`)], body, values.markdown)].join('\n')
  )
  return 0
}

export const benchTurns = command({ usage: 'npm run bench -- turns [options]', options: OPTIONS, notes: NOTES, run })
