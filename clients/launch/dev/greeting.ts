// What `moldau dev` prints when its cluster is ready.
import { resolve } from 'node:path'
import { USUAL_PORT } from '../../../broker/net/local-console.ts'
import { firstSteps } from '../../../broker/startup/greeting.ts'
import { pathText } from '../../commands/base/print.ts'
import { DEFAULT_BOOTSTRAP } from '../../operations/requests/addresses.ts'
import { kafkajsCode } from '../../operations/secure/client-settings.ts'
import type { LocalCluster } from '../processes/cluster.ts'
import { say, sayPlainly } from './output.ts'
import type { SecuredCluster } from './secure.ts'

interface Started {
  readonly data: string
  readonly set: readonly string[]
  readonly secured: SecuredCluster | null
  /** The ports because of which the cluster does not have the default ones. */
  readonly takenPorts: readonly number[]
  /** The address that reaches the console of any running node. */
  readonly consoleUrl: string | null
  readonly logFile: string
  readonly tookMs: number
}

export function greet({ layout, bootstrap }: LocalCluster, started: Started): void {
  const { data, set, secured, takenPorts, consoleUrl, logFile, tookMs } = started
  const brokers = layout.length === 1 ? '1 broker' : `${layout.length} brokers`
  say(`is ready: ${brokers} on ${bootstrap} after ${(tookMs / 1000).toFixed(1)} s`)
  if (takenPorts.length > 0) {
    sayPlainly(`  ports   not the default ones, because another process uses port ${takenPorts[0]}`)
    sayPlainly(`          clients of ${DEFAULT_BOOTSTRAP} do NOT reach this cluster; stop that process and start again`)
  }
  sayPlainly(`  data    ${resolve(data)}`)
  sayPlainly(`  log     ${resolve(logFile)}`)
  const [first, ...others] = layout
  if (secured === null) {
    const servers = layout.map(each => `'${each.host}:${each.port}'`).join(', ')
    sayPlainly(firstSteps(first?.port === USUAL_PORT ? DEFAULT_BOOTSTRAP : bootstrap, process.env).trimEnd())
    sayPlainly(`          new Kafka({ brokers: [${servers}] }) with kafkajs`)
  } else {
    showLogin(secured)
  }
  if (first?.consolePort) {
    const url = `http://localhost:${first.consolePort}`
    sayPlainly(`  console ${consoleUrl ?? url}`)
    if (consoleUrl === null && others.length > 0)
      sayPlainly(`          without node 1: port ${others.map(each => each.consolePort).join(' or ')}`)
    const isOff = set.some(each => /^moldau\.(schema\.registry|console)\s*=\s*off$/i.test(each))
    if (!isOff) sayPlainly(`  schemas ${url}`)
  }
  sayPlainly('  type    kill 2, start 2, pause 2, resume 2, status, help')
  sayPlainly('  stop    Ctrl-C')
}

function showLogin({ administrator, login }: SecuredCluster): void {
  const { name, passwordFile, javaFile, librdkafkaFile } = administrator
  sayPlainly(firstSteps({ config: pathText(javaFile) }, process.env).trimEnd())
  sayPlainly(`  Java    ${pathText(javaFile)}`)
  sayPlainly(`  kcat    -F ${pathText(librdkafkaFile)}`)
  sayPlainly(`  kafkajs ${kafkajsCode(login, passwordFile).trimEnd().replaceAll('\n', '\n          ')}`)
  sayPlainly(`  login   ${name}, with the password in ${pathText(passwordFile)}`)
}
