// A cluster of real processes with consoles, and what `moldau doctor`, `moldau cluster` and the console say about it.
import assert from 'node:assert/strict'
import type { RequestOptions } from 'node:https'
import { isDeepStrictEqual } from 'node:util'
import type { Test } from 'tap'
import type { Finding, Overview } from '../../../clients/console/contract/contract.ts'
import { LocalCluster } from '../../../clients/launch/processes/cluster.ts'
import { layOutAnywhere } from '../../../clients/launch/processes/layout.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { createEach, whenKnown } from '../../../clients/operations/topics.ts'
import { LinkProxy } from '../../../scripts/soak/link-proxy.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { keepLog } from '../../harness/logs.ts'
import { CLI, UNHOOKED } from '../../harness/processes.ts'
import { eventually } from '../../harness/waiting.ts'
import { run } from '../commands/command-process.ts'
import { send } from '../console/secured-console.ts'

/** Where an operator looks. */
export interface Viewpoint {
  readonly bootstrap: string
  readonly console: string
  readonly flags?: readonly string[]
  readonly login?: RequestOptions
}

export interface Reports {
  readonly doctor: { readonly code: number | null; readonly text: string }
  readonly cluster: { readonly code: number | null; readonly text: string }
  readonly overview: Overview
}

const LINK_HOOK = new URL('../../../scripts/soak/link-hook.ts', import.meta.url).href

/** Three nodes with the topic `orders`, whose connections to each other can be cut. */
export async function threeNodes(t: Test, set: readonly string[] = []) {
  // tap runs the teardowns before it removes the directory only if the first of them is older than the directory.
  let end = async (): Promise<void> => {}
  t.teardown(() => end())
  const nodes = await layOutAnywhere({ directory: temporaryDirectory(), brokers: 3, withConsole: true, set })
  const links = new LinkProxy(nodes)
  await links.start()
  const command = [...UNHOOKED, '--import', LINK_HOOK, CLI]
  const cluster = new LocalCluster({
    nodes,
    command,
    env: id => links.environmentOf(id),
    onLine: (id, line) => keepLog(`node ${id}`, line)
  })
  end = async () => {
    await cluster.kill()
    links.stop()
  }
  await cluster.start()
  const addressOf = (id: number): string => `127.0.0.1:${nodes[id - 1]?.port}`
  await withClient(addressOf(1), async remote => {
    assert.equal((await createEach(remote, [{ name: 'orders', partitions: 3, replicas: 3 }]))[0]?.error, null)
    await whenKnown(remote, 'orders')
  })
  return {
    cluster,
    links,
    addressOf,
    /** The console of node `id`, and the commands with the addresses of `before` ahead of its own. */
    from: (id: number, ...before: number[]): Viewpoint => ({
      bootstrap: [...before, id].map(addressOf).join(),
      console: `http://localhost:${nodes[id - 1]?.consolePort}`
    }),
    async kill(id: number): Promise<void> {
      await links.down(id)
      await cluster.process(id).kill()
    }
  }
}

export async function withClient<T>(bootstrap: string, work: (remote: Remote) => Promise<T>): Promise<T> {
  const remote = await Remote.connect({ addresses: parseAddresses(bootstrap, 'test') })
  try {
    return await work(remote)
  } finally {
    remote.close()
  }
}

export async function reportsFrom(viewpoint: Viewpoint): Promise<Reports> {
  const command = async (name: string) => {
    const { code, out, err } = await run(viewpoint, [name, ...(viewpoint.flags ?? [])])
    return { code, text: out + err }
  }
  const [doctor, cluster, overview] = await Promise.all([command('doctor'), command('cluster'), overviewOf(viewpoint)])
  return { doctor, cluster, overview }
}

async function overviewOf({ console: address, login = {} }: Viewpoint): Promise<Overview> {
  // The HTTP port opens a moment after the broker is ready.
  const ask = () => send(address, login, 'GET /api/overview').catch(() => undefined)
  const response = await eventually(ask, each => each !== undefined)
  assert.equal(response?.status, 200, response?.text)
  return JSON.parse(response.text)
}

function textsOf({ doctor, cluster, overview }: Reports): readonly string[] {
  const lineOf = ({ level, text, advice }: Finding): string => `${level} ${text}\n${advice ? `-> ${advice}\n` : ''}`
  return [doctor.text, cluster.text, overview.findings.map(lineOf).join('')].map(each =>
    each.replace(/ +/g, ' ').replace(/^ /gm, '')
  )
}

/** Advice that would do harm, or lead astray, in each of the scenes. */
const MISLEADING = /set advertised\.listeners|quorum remove|unclean|delete data/

/** Waits until all three tools begin with `cause` and `isSettled` holds, because a cluster takes some time to notice an
 *  outage. No report on the way may give misleading advice. */
export async function allBeginWith(
  t: Test,
  viewpoint: Viewpoint,
  cause: RegExp,
  isSettled: (reports: Reports) => boolean = () => true
): Promise<Reports> {
  const misleading: string[] = []
  const beginnings = (reports: Reports): boolean[] => textsOf(reports).map(text => text.search(cause) === 0)
  const reports = await eventually(
    () => reportsFrom(viewpoint),
    each => {
      misleading.push(...textsOf(each).filter(text => MISLEADING.test(text)))
      return isDeepStrictEqual(beginnings(each), [true, true, true]) && isSettled(each)
    }
  )
  t.strictSame(misleading, [], `all three tools begin with ${cause}, and none misleads`)
  return reports
}

export async function allAreContent(viewpoint: Viewpoint): Promise<Reports> {
  return await eventually(
    () => reportsFrom(viewpoint),
    reports => textsOf(reports).every(text => /^(ok|cluster) /.test(text))
  )
}

export const conditionsIn = ({ overview }: Reports): string[] => overview.brokers.map(each => each.condition)
