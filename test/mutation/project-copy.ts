// A copy of the project with its tests, in which bugs can be planted.
import { cpSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { directoryInProject, PRODUCT_FOLDERS, PROJECT } from '../harness/directories.ts'

/** The copy is removed when this process ends. Its bundles get no bugs. */
export function copyOfProject(): string {
  const copy = directoryInProject()
  for (const name of [...PRODUCT_FOLDERS, 'build', 'docs', 'scripts', 'test', 'package.json'])
    cpSync(join(PROJECT, name), join(copy, name), { recursive: true })
  symlinkSync(join(PROJECT, 'node_modules'), join(copy, 'node_modules'), 'junction')
  return copy
}
