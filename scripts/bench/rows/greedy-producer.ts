// A producer that sends as fast as it can and ignores throttle times. It runs in a worker thread, so that it does not
// delay the client whose latency is measured. The thread runs until it is terminated.
import { parentPort, workerData } from 'node:worker_threads'
import { Pipe } from '../client/pipe.ts'
import { checkProduced } from './produce.ts'

export interface GreedyOrder {
  readonly address: string
  readonly frame: Uint8Array
  /** One counter in shared memory: the number of accepted requests. */
  readonly accepted: Int32Array
}

const CONNECTIONS = 16
const DEPTH = 16

const { address, frame, accepted } = workerData as GreedyOrder
const request = [Buffer.from(frame)]

function keepSending(pipe: Pipe): void {
  pipe.send(request, response => {
    checkProduced(response)
    Atomics.add(accepted, 0, 1)
    keepSending(pipe)
  })
}

const pipes = await Promise.all(Array.from({ length: CONNECTIONS }, () => Pipe.open(address)))
parentPort?.postMessage('connected')
for (const pipe of pipes) {
  for (let lane = 0; lane < DEPTH; lane++) keepSending(pipe)
}
