// Names the brokers that have no connections or no time left, and the clients that use most of them. Pure.
import { bytesText } from '../quantities.ts'
import type { Finding } from './finding.ts'
import { type Status, type Survey, statusesOf } from './observations.ts'

type Saturation = Status['saturation'][number]

/** A saturated event loop that does not wait for a CPU or a disk uses a whole core. */
const LIMITED_CPU_MS_PER_SECOND = 700

const percent = (msPerSecond: number): string => `${Math.round(msPerSecond / 10)}%`

export function overloadCauses(survey: Survey): Finding[] {
  return statusesOf(survey).flatMap(({ nodeId, refusals, saturation }) => [
    ...refusals.map(each => ofRefusals(nodeId, each)),
    ...saturation.map((each): Finding => ({ level: 'warning', text: textOf(nodeId, each), advice: adviceOf(each) }))
  ])
}

function ofRefusals(nodeId: number, { limit, connections, clients }: Status['refusals'][number]): Finding {
  const holders = clients.map(each => `, ${each.connections} from ${nameOf(each)} (${each.principal} at ${each.host})`)
  return {
    // The limit for one address is meant to be reached, and protects the other clients.
    level: limit === 'max.connections.per.ip' ? 'warning' : 'problem',
    text: `broker ${nodeId} has refused clients in the last minute because of ${limit}; open connections: ${connections}${holders.join('')}`,
    advice: 'restart an application that leaks connections, or raise the limit'
  }
}

function nameOf({ clientId }: { readonly clientId: string }): string {
  return clientId === '' ? 'a client without an id' : JSON.stringify(clientId)
}

function textOf(nodeId: number, { busyMsPerSecond, cpuMsPerSecond, clients }: Saturation): string {
  const usage = `busy ${percent(busyMsPerSecond)} of the time, with ${percent(cpuMsPerSecond)} of a core`
  const source = clients.length === 0 ? 'no client is active' : `busiest clients: ${clients.map(clientText).join(', ')}`
  return `broker ${nodeId} is saturated (${usage}); ${source}`
}

function clientText(client: Saturation['clients'][number]): string {
  const { principal, host, hostCount, connections, requestsPerSecond, bytesPerSecond } = client
  const facts = [
    `${principal} at ${hostCount === 1 ? host : `${hostCount} addresses`}`,
    `${connections} connection${connections === 1 ? '' : 's'}`,
    `${requestsPerSecond} requests/s`,
    `${bytesText(bytesPerSecond)}/s`
  ]
  return `${nameOf(client)} (${facts.join(', ')})`
}

function adviceOf({ cpuMsPerSecond, clients }: Saturation): string {
  const ofCapacity =
    cpuMsPerSecond < LIMITED_CPU_MS_PER_SECOND
      ? 'raise its CPU limit, or check what else uses its machine'
      : "spread the load with 'moldau cluster balance', or add brokers"
  return clients.length === 0 ? ofCapacity : `${ofCapacity}; let these clients use larger batches, or give them a quota`
}
