// Loads a file of scenes from a copy of the program that has a planted bug.
import { cpSync } from 'node:fs'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Test } from 'tap'
import { directoryInProject, PROJECT } from '../../harness/directories.ts'
import type { Plant } from '../plants/planted.ts'
import { plant } from '../plants/plants.ts'

export async function storiesWithBug<Scenes>(t: Test, name: string, changes: Plant['changes']): Promise<Scenes> {
  const tree = directoryInProject()
  const fileOf = (each: string): string => `test/simulate/stories/${each}.ts`
  plant({ name: t.name, expected: [], changes }, tree)
  // Files of scenes import the first four.
  for (const file of ['stories', 'half-broken-stories', 'undelete-stories', 'next-request', name].map(fileOf))
    cpSync(path.join(PROJECT, file), path.join(tree, file))
  return await import(pathToFileURL(path.join(tree, fileOf(name))).href)
}
