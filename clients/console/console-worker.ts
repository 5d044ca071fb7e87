// The program that runs in the thread of console-thread.ts. It exits when there has been no request for some time and
// no replay is running.
import { parentPort, workerData } from 'node:worker_threads'
import { buildApi } from './api/app.ts'
import { Callers } from './api/callers.ts'
import { ClusterAccess, type ConsoleOptions } from './api/cluster/cluster.ts'
import type { ApiRequest, FromThread, ToThread } from './console-thread.ts'

const IDLE_MS = 120_000
const CHECK_MS = 10_000
const HEADERS = ['content-type', 'content-disposition']

const port = parentPort
if (port === null) throw new Error('this program runs only as a thread')

const options = workerData as ConsoleOptions
const callers = new Callers(() => new ClusterAccess(options))
const api = await buildApi(callers, options.version)
let open = 0
let usedMs = performance.now()

port.on('message', (message: ToThread) => {
  if ('ends' in message) for (const each of callers.states) each.replays.revoke(message.ends, message.reason)
  else void answer(message)
})

async function answer({
  id,
  method,
  url,
  remoteAddress,
  headers,
  body,
  security
}: ApiRequest & { readonly id: number }): Promise<void> {
  open++
  try {
    const response = await api.respond(id, security, {
      method: method as 'GET',
      url,
      remoteAddress,
      headers,
      ...(body !== null && { payload: Buffer.from(body.buffer, body.byteOffset, body.byteLength) })
    })
    port?.postMessage({
      id,
      replays: callers.states.flatMap(each => each.replays.allRunning()),
      status: response.statusCode,
      headers: Object.fromEntries(
        HEADERS.flatMap(name => (response.headers[name] === undefined ? [] : [[name, String(response.headers[name])]]))
      ),
      body: response.rawPayload
    } satisfies FromThread)
  } finally {
    open--
    usedMs = performance.now()
  }
}

setInterval(() => {
  const sinceMs = performance.now() - IDLE_MS
  callers.closeUnusedSince(sinceMs)
  if (open === 0 && callers.states.length === 0 && usedMs < sinceMs) process.exit(0)
}, CHECK_MS)
