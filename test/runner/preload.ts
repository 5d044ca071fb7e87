// Loaded before each test file, to save processor time.
import asyncHooks from 'node:async_hooks'
import { syncBuiltinESMExports } from 'node:module'
import { setFlagsFromString } from 'node:v8'

// A test runs much of the broker's code, but each function only briefly. V8 then spends more time on inlining
// functions than the inlined code saves.
setFlagsFromString('--max-inlined-bytecode-size-cumulative=100')

// tap follows every promise with an async hook, only to know which test an uncaught error belongs to. That can double
// the time of a test that makes many promises. Without the hook, such an error fails the file.
const { createHook } = asyncHooks
asyncHooks.createHook = () => createHook({})

syncBuiltinESMExports()
