// Reads {document, contexts} and writes, for each context, what the engine named by the argument answers for every flag.
const name = process.argv[2];
const { document, contexts } = JSON.parse(require("node:fs").readFileSync(0, "utf8"));

const engines = {
  flagd() {
    const quiet = { error() {}, warn() {}, info() {}, debug() {} };
    const core = new (require(name).FlagdCore)(undefined, quiet);
    core.setConfigurations(JSON.stringify(document));
    return (context) =>
      [...core.getFlags()].map(([key, flag]) => {
        const { value, variant } = flag.state === "ENABLED" ? flag.evaluate(context) : {};
        return [key, { value, variant }];
      });
  },
  growthbook() {
    return (attributes) => {
      const sdk = new (require(name).GrowthBook)({ ...document, attributes });
      return Object.keys(document.features).map((key) => [key, { value: sdk.evalFeature(key).value }]);
    };
  },
  unleash() {
    const Client = require("./node_modules/unleash-client/lib/client").default;
    const { defaultStrategies } = require("./node_modules/unleash-client/lib/strategy");
    const features = new Map(document.features.map((f) => [f.name, f]));
    const repository = { getToggle: (key) => features.get(key), getSegment: (id) => document.segments.find((s) => s.id === id) };
    const client = new Client(repository, defaultStrategies);
    return (context) =>
      document.features.flatMap((f) => {
        const answers = [[f.name, { value: client.isEnabled(f.name, context, () => false) }]];
        if ([f, ...f.strategies].some((holder) => holder.variants?.length > 0)) {
          const variant = client.getVariant(f.name, context);
          answers.push([`${f.name}.variant`, { value: variant.payload?.value ?? variant.name, variant: variant.name }]);
        }
        return answers;
      });
  },
};

const answer = engines[name.split("-")[0]]();
console.log(JSON.stringify(contexts.map((context) => Object.fromEntries(answer(context)))));
