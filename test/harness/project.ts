// The files of this project, found without git.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { PROJECT } from './directories.ts'

/** What .gitignore names, and the folders of other tools. */
const NOT_OWN = /^(\..*|node_modules|build|moldau-(data.*|cluster|secrets))$/

/** The paths are relative to the root, and have slashes on all systems. */
export function projectFiles(folder = ''): string[] {
  return readdirSync(join(PROJECT, folder), { withFileTypes: true }).flatMap(each => {
    const path = folder === '' ? each.name : `${folder}/${each.name}`
    if (NOT_OWN.test(each.name)) return []
    return each.isDirectory() ? projectFiles(path) : path
  })
}
