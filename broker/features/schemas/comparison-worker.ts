// The program of the thread in which the registry compares large schemas. It gets one pair at a time. A bug ends the thread.
import { parentPort } from 'node:worker_threads'
import { loadFormat } from '../../../protocol/schema-formats/formats.ts'
import { type Pair, verdictOn } from './registry/comparisons.ts'
import { Parser } from './registry/parser.ts'

const parser = new Parser()

async function answer(pair: Pair): Promise<void> {
  for (const { type } of [pair.offered, pair.earlier]) parser.formats.set(type, await loadFormat(type))
  parentPort?.postMessage(verdictOn(pair, parser))
}

parentPort?.on('message', (pair: Pair) => void answer(pair))
