// Runs random operations on a log whose disk crashes (test/storage/log/crash/crash-run.ts), for many seeds or for one.
// Each seed also runs several logs with a journal (test/storage/journal/crash-story.ts).
//   node test/storage/log/crash/many-crashes.ts --seeds 10000 | --seed 4711
import { parseArgs } from 'node:util'
import { Story } from '../../journal/crash-story.ts'
import { crashRun } from './crash-run.ts'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string' },
    seed: { type: 'string' },
    from: { type: 'string' },
    help: { type: 'boolean', short: 'h', default: false }
  }
})
if (values.help) {
  console.log(`npm run crash -- [--seeds 10000] [--from 1]   logs on a disk that crashes, seed after seed
npm run crash -- --seed N                     one of them again, and its figures`)
  process.exit(0)
}

if (values.seed !== undefined) console.log(await one(Number(values.seed)))
else await many(Number(values.from ?? 1), Number(values.seeds ?? 10000))

async function one(seed: number): Promise<object> {
  return { log: await crashRun(seed), journalRestores: await new Story(seed).tell() }
}

async function many(from: number, count: number): Promise<void> {
  const broken: number[] = []
  for (let seed = from; seed < from + count; seed++) {
    try {
      await one(seed)
    } catch (error) {
      broken.push(seed)
      console.log(`seed ${seed}: ${(error as Error).message.split('\n')[0]}`)
    }
  }
  console.log(`${count} seeds, ${broken.length} broken`)
  if (broken.length > 0) process.exitCode = 1
}
