// Tracers and spies wrap `producer()`, `consumer()` and `admin()` of kafkajs's class. A wrapper calls the stock method,
// which it keeps in a closure, and instruments the result. To get this client instrumented, the wrapper runs while the
// ways of calling the stock method are redirected. The redirection lasts for one synchronous call, and applies to one client.
import { kafkajs, stockPrototype } from './stock.ts'
import { isMock } from './substitute.ts'

type Name = 'producer' | 'consumer' | 'admin'
type Method = (this: unknown, ...args: unknown[]) => unknown
type Replacement = readonly [owner: object, key: PropertyKey, value: unknown]

/** A spy that is installed later does not reveal the method that it wraps. */
const STOCK_AT_LOAD = { producer: findStock('producer'), consumer: findStock('consumer'), admin: findStock('admin') }
/** A wrapper may itself use this client, which must not call the wrapper again. */
const running = new Set<Name>()

/** Returns what the wrappers make of the result of `create`. A mock may return something else without calling it. */
export function throughWrappers<Args extends unknown[], Made extends object>(
  client: object,
  name: Name,
  args: Args,
  create: (...args: Args) => Made
): Made {
  const outermost = kafkajs.Kafka.prototype[name] as Method
  const stock = STOCK_AT_LOAD[name] ?? findStock(name)
  if (outermost === stock || running.has(name)) return create(...args)
  let hasStockRun = false
  const replacements = [
    ...(stock === undefined ? [] : redirections(client, name, stock, given => create(...(given as Args)))),
    watchingStock(client, () => {
      hasStockRun = true
    })
  ]
  running.add(name)
  const undo = replacements.map(replace)
  try {
    const made = Reflect.apply(outermost, client, args) as Made
    return hasStockRun ? takeOver(name, made, create(...args)) : made
  } finally {
    for (const each of undo) each()
    running.delete(name)
  }
}

/** Wrapping libraries keep the wrapped function in a property, such as `__original`. */
function findStock(name: Name): Method | undefined {
  const candidates = new Set([stockPrototype[name] as Method])
  for (const each of candidates) {
    // Each stock method has this property name in its source, also when it is minified.
    if (Function.prototype.toString.call(each).includes('instrumentationEmitter')) return each
    for (const key of Reflect.ownKeys(each)) {
      const value = Reflect.getOwnPropertyDescriptor(each, key)?.value
      if (typeof value === 'function') candidates.add(value)
    }
  }
  return undefined
}

/** Covers `stock.apply()`, `stock.call()`, `stock.bind()`, and `super` in a subclass. */
function redirections(client: object, name: Name, stock: Method, create: (args: unknown[]) => object): Replacement[] {
  function redirected(this: unknown, ...args: unknown[]): unknown {
    return this === client ? create(args) : Reflect.apply(stock, this, args)
  }
  const calls = ['apply', 'call', 'bind'].map(
    (key): Replacement => [stock, key, Reflect.get(redirected, key).bind(redirected)]
  )
  return stockPrototype[name] === stock ? [...calls, [stockPrototype, name, redirected]] : calls
}

/** Each stock method creates its cluster with a private function of the client. */
function watchingStock(client: object, onRun: () => void): Replacement {
  const key = Object.getOwnPropertySymbols(client).find(each => each.description === 'private:Kafka:createCluster')!
  const createCluster = Reflect.get(client, key)
  const watched = (options: object): unknown => {
    onRun()
    return createCluster(options)
  }
  return [client, key, watched]
}

/** Returns the function that undoes the replacement. */
function replace([owner, key, value]: Replacement): () => void {
  const before = Reflect.getOwnPropertyDescriptor(owner, key)
  Reflect.defineProperty(owner, key, { value, configurable: true, writable: true })
  return () => (before === undefined ? Reflect.deleteProperty(owner, key) : Reflect.defineProperty(owner, key, before))
}

/** The wrapper has instrumented a stock object, which can lose records. Only its mocked methods are kept. */
function takeOver<Made extends object>(name: Name, made: Made, own: Made): Made {
  process.emitWarning(
    `moldau/kafkajs ignores the changes that a wrapper of kafkajs's ${name}() makes to the ${name}. Install the wrapper ` +
      'after importing moldau/kafkajs, and let it call the original method with .apply() or .call().',
    { code: 'MOLDAU_KAFKAJS_WRAPPER' }
  )
  const unmocked = Object.entries(own).filter(([key]) => !isMock(Reflect.get(made, key)))
  return Object.assign(made, Object.fromEntries(unmocked))
}
