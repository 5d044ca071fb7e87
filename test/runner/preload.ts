// Loaded before each test file. tap follows every promise with an async hook, only to know which test an uncaught error
// belongs to. That doubles the time of tests that make many promises. Without the hook, such an error fails the file.
import asyncHooks from 'node:async_hooks'
import { syncBuiltinESMExports } from 'node:module'

const { createHook } = asyncHooks
asyncHooks.createHook = () => createHook({})
syncBuiltinESMExports()
