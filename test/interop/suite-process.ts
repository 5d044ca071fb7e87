// A process that runs the suites that main.ts names to it, one after the other. So the processor time of each is known,
// and they share the virtual machine of Kafka's tools.
import { existsSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { findKafka } from '../../scripts/kafka/launcher.ts'
import { endAll } from '../../scripts/kafka/process.ts'
import { Tools } from '../../scripts/kafka/tools.ts'
import { cpuSeconds, followDaemons } from '../runner/cpu.ts'
import { checkHealth } from './frame/health.ts'
import { Checks, type Suite } from './frame/suite.ts'
import { type BrokerKind, startBroker } from './frame/target.ts'
import { parseOptions } from './options.ts'
import { SUITES } from './suites.ts'

export interface SuiteResult extends Pick<Checks, 'suite' | 'passed' | 'failed' | 'skipped'> {
  readonly seconds: number
  readonly cpuSeconds: number
}

const LOG_LINES = 20

const options = parseOptions()
const folder = process.env.MOLDAU_INTEROP_FOLDER!
const program = findKafka()
const tools = program === undefined ? undefined : new Tools(program)

function brokerKind(): BrokerKind {
  if (options.bootstrap !== undefined) return { kind: 'given', bootstrap: options.bootstrap }
  if (options.kafka !== true) return { kind: 'moldau' }
  return { kind: 'kafka', program: program! }
}

async function runSuite(suite: Suite): Promise<Checks> {
  const checks = new Checks(suite.name, options.check)
  const kind = brokerKind()
  try {
    const count = options.nodes ?? suite.nodes
    const broker = await startBroker(kind, join(folder, suite.name), suite.settings, count, suite.responseDelayMs)
    const { bootstrap, controllers, dataDirectory, nodes } = broker
    const scratch = mkdtempSync(join(folder, `${suite.name}-scratch-`))
    const tag = `i${Math.floor(performance.timeOrigin + performance.now()).toString(36)}`
    try {
      await suite.run(
        {
          kind: kind.kind,
          bootstrap,
          controllers,
          dataDirectory,
          nodes,
          scratch,
          tools,
          fast: options.fast === true,
          tag
        },
        checks
      )
      if (suite.unhealthy !== undefined) checks.notApplicable('doctor and alerts', suite.unhealthy)
      else if (broker.httpAddresses.length > 0 && checks.passed > 0 && checks.failed === 0)
        await checkHealth(broker, scratch, checks)
    } finally {
      await broker.stop()
    }
  } catch (cause) {
    checks.fail('runs to its end', cause instanceof Error ? (cause.stack ?? cause.message) : String(cause))
  }
  return checks
}

/** The brokers of the suite's target. Other brokers are left in the folder of the run. */
function printLogs({ name }: Suite): void {
  const home = join(folder, name)
  if (!existsSync(home)) return
  for (const file of readdirSync(home, { recursive: true, encoding: 'utf8' })) {
    if (!file.endsWith('broker.out')) continue
    const lines = readFileSync(join(home, file), 'utf8').trimEnd().split('\n').slice(-LOG_LINES)
    console.log(`# the end of ${join(home, file)}:\n${lines.map(line => `        ${line.slice(0, 300)}`).join('\n')}`)
  }
}

// Every Node.js process parses these certificates at its start, which doubles the time of a command.
delete process.env.NODE_EXTRA_CA_CERTS
for (const signal of ['SIGINT', 'SIGTERM', 'disconnect']) process.once(signal, () => process.exit(130))
process.once('exit', endAll)
followDaemons()
process.on('message', async name => {
  const suite = SUITES.find(each => each.name === name)!
  const beganMs = performance.now()
  const cpuBefore = cpuSeconds()
  const { passed, failed, skipped } = await runSuite(suite)
  if (failed > 0) printLogs(suite)
  const times = { seconds: (performance.now() - beganMs) / 1000, cpuSeconds: cpuSeconds() - cpuBefore }
  process.send?.({ suite: suite.name, passed, failed, skipped, ...times } satisfies SuiteResult)
})
