// The examples for the platforms without an SDK of hoist, which use a provider of OpenFeature. See docs/guides/other-languages.md.
import { call, quote, type Sdk, type SnippetInput } from "./snippets";

/** plain returns a string literal for Ruby and PHP, which interpolate between double quotes. */
const plain = (text: string) => `'${text.replace(/['\\]/g, "\\$&")}'`;

const bearer = ({ key }: SnippetInput) => quote(`Bearer ${key}`);

const dotnet = (input: SnippetInput) => {
  const evaluation = call(
    {
      boolean: ["GetBooleanValueAsync", "false"],
      string: ["GetStringValueAsync", '""'],
      number: ["GetDoubleValueAsync", "0"],
      object: ["GetObjectValueAsync", "new Value()"],
    },
    input,
    "user",
  );
  return `using OpenFeature;
using OpenFeature.Model;
using OpenFeature.Providers.Ofrep;
using OpenFeature.Providers.Ofrep.Configuration;

var options = new OfrepOptions(${quote(input.url)});
options.Headers["Authorization"] = ${bearer(input)};
options.Headers["Hoist-Application"] = ${quote(input.application)};
await Api.Instance.SetProviderAsync(new OfrepProvider(options));

var user = EvaluationContext.Builder().SetTargetingKey("user-1").Build();
var value = await Api.Instance.GetClient().${evaluation};
Console.WriteLine(${quote(`${input.flag}: `)} + value);
`;
};

const ruby = ({ url, key, flag, type, application }: SnippetInput) => {
  const fallback = { boolean: "false", string: "''", number: "0" }[type];
  return `require 'open_feature/sdk'
require 'openfeature/ofrep/provider'

configuration = OpenFeature::OFREP::Configuration.new(
  base_url: ${plain(url)},
  headers: { 'Authorization' => ${plain(`Bearer ${key}`)}, 'Hoist-Application' => ${plain(application)} }
)
OpenFeature::SDK.configure { |sdk| sdk.set_provider(OpenFeature::OFREP::Provider.new(configuration:)) }

user = OpenFeature::SDK::EvaluationContext.new(targeting_key: 'user-1')
value = OpenFeature::SDK.build_client.fetch_${fallback ? type : "object"}_value(
  flag_key: ${plain(flag)}, default_value: ${fallback ?? "{}"}, evaluation_context: user
)
puts "${flag}: #{value}"
`;
};

const php = (input: SnippetInput) => {
  const evaluation = call(
    {
      boolean: ["getBooleanValue", "false"],
      string: ["getStringValue", "''"],
      number: ["getFloatValue", "0.0"],
      object: ["getObjectValue", "[]"],
    },
    input,
    "$user",
  );
  const assignment =
    input.type === "number"
      ? `// The provider needs the integer getter for 14, and the float getter for 0.5.
$whole = $flags->getIntegerDetails(${quote(input.flag)}, 0, $user);
$value = $whole->getError() ? $flags->${evaluation} : $whole->getValue();`
      : `$value = $flags->${evaluation};`;
  return `<?php
require 'vendor/autoload.php';

use OpenFeature\\implementation\\flags\\MutableEvaluationContext;
use OpenFeature\\OpenFeatureAPI;
use OpenFeature\\Providers\\GoFeatureFlag\\config\\Config;
use OpenFeature\\Providers\\GoFeatureFlag\\GoFeatureFlagProvider;

$config = new Config(${plain(input.url)}, ${plain(input.key)}, ['Hoist-Application' => ${plain(input.application)}]);
OpenFeatureAPI::getInstance()->setProvider(new GoFeatureFlagProvider($config));

$user = new MutableEvaluationContext('user-1');
$flags = OpenFeatureAPI::getInstance()->getClient();
${assignment}
echo ${plain(`${input.flag}: `)}, json_encode($value), PHP_EOL;
`;
};

const rust = (input: SnippetInput) => {
  const getter = { boolean: "bool", string: "string", number: "float" }[input.type] ?? "struct";
  return `use open_feature::{provider::FeatureProvider, EvaluationContext};
use open_feature_ofrep::{OfrepOptions, OfrepProvider};

#[tokio::main]
async fn main() {
    let mut options = OfrepOptions { base_url: ${quote(input.url)}.into(), ..Default::default() };
    options.headers.insert("authorization", ${bearer(input)}.parse().unwrap());
    options.headers.insert("hoist-application", ${quote(input.application)}.parse().unwrap());
    let provider = OfrepProvider::new(options).await.unwrap();

    let user = EvaluationContext::default().with_targeting_key("user-1");
    let result = provider.resolve_${getter}_value(${quote(input.flag)}, &user).await;
    println!("${input.flag}: {:?}", result.map(|details| details.value));
}
`;
};

const android = (input: SnippetInput) => {
  const evaluation = call(
    {
      boolean: ["getBooleanValue", "false"],
      string: ["getStringValue", '""'],
      number: ["getDoubleValue", "0.0"],
      object: ["getObjectValue", "Value.Null"],
    },
    input,
  );
  return `val options = OfrepOptions(
    endpoint = ${quote(input.url).replaceAll("$", "\\$")},
    headers = mapOf("Authorization" to ${bearer(input)}, "Hoist-Bulk-Format" to "minimal"),
    pollingInterval = 30.seconds,
)
OpenFeatureAPI.setProviderAndWait(OfrepProvider(options), ImmutableContext(targetingKey = "user-1"))

val value = OpenFeatureAPI.getClient().${evaluation}
`;
};

const ios = (input: SnippetInput) => {
  const fallback = { boolean: "false", string: '""', number: "Double(whole)" }[input.type] ?? "Value.null";
  const whole = `// The provider needs an integer default for 14, and a Double for 0.5.
let whole = flags.getValue(key: ${quote(input.flag)}, defaultValue: Int64(0))
`;
  return `import OFREP
import OpenFeature

let options = OfrepProviderOptions(
    endpoint: ${quote(input.url)},
    headers: ["Authorization": ${bearer(input)}]
)
await OpenFeatureAPI.shared.setProviderAndWait(
    provider: OfrepProvider(options: options),
    initialContext: ImmutableContext(targetingKey: "user-1")
)

let flags = OpenFeatureAPI.shared.getClient()
${input.type === "number" ? whole : ""}let value = flags.getValue(key: ${quote(input.flag)}, defaultValue: ${fallback})
`;
};

const runOnce = "The provider was run against hoist once. This example is not tested.";
const untested = "Untested: neither the provider nor this example has been run against hoist.";

export const ofrepPlatforms: Sdk[] = [
  {
    name: "dotnet",
    label: ".NET",
    kind: "srv",
    caveat: runOnce,
    requires: "Run it in your project.",
    install: "dotnet add package OpenFeature.Providers.Ofrep",
    file: "Program.cs",
    run: "dotnet run",
    code: dotnet,
  },
  {
    name: "ruby",
    label: "Ruby",
    kind: "srv",
    caveat: runOnce,
    requires: "Needs Ruby 3.4 or later.",
    install: "gem install openfeature-ofrep-provider",
    file: "main.rb",
    run: "ruby main.rb",
    code: ruby,
  },
  {
    name: "php",
    label: "PHP",
    kind: "srv",
    caveat: runOnce,
    requires: "Needs PHP 8 or later.",
    install: "composer require open-feature/go-feature-flag-provider",
    file: "main.php",
    run: "php main.php",
    code: php,
  },
  {
    name: "rust",
    label: "Rust",
    kind: "srv",
    caveat: untested,
    requires: "Run it in your crate.",
    install: "cargo add open-feature open-feature-ofrep tokio --features tokio/full",
    file: "src/main.rs",
    run: "cargo run",
    code: rust,
  },
  {
    name: "android",
    label: "Android",
    kind: "cli",
    caveat: "The provider was run against hoist once, on the JVM and not on a device. This example is not tested.",
    requires: "Add this dependency to build.gradle.kts.",
    install: 'implementation("dev.openfeature.kotlin.contrib.providers:ofrep:0.1.0")',
    code: android,
  },
  {
    name: "ios",
    label: "iOS",
    kind: "cli",
    caveat: untested,
    requires: "Add these packages, and the library OFREP, to Package.swift.",
    install: `.package(url: "https://github.com/go-feature-flag/openfeature-swift-provider.git", exact: "0.4.0"),
.package(url: "https://github.com/open-feature/swift-sdk.git", exact: "0.4.0")`,
    code: ios,
  },
];
