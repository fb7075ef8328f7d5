import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.common.collect.ImmutableList;
import com.google.common.collect.ImmutableMap;
import dev.openfeature.contrib.providers.ofrep.OfrepProvider;
import dev.openfeature.contrib.providers.ofrep.OfrepProviderOptions;
import dev.openfeature.sdk.Client;
import dev.openfeature.sdk.FlagEvaluationDetails;
import dev.openfeature.sdk.ImmutableContext;
import dev.openfeature.sdk.OpenFeatureAPI;
import dev.openfeature.sdk.Value;
import java.util.Map;
import java.util.Scanner;

/** Answers questions with the OpenFeature SDK and its OFREP provider: java Ask.java BASE_URL TOKEN. See ofrep_providers_test.go. */
public class Ask {
    private static final ObjectMapper JSON = new ObjectMapper();

    public static void main(String[] args) throws Exception {
        var api = OpenFeatureAPI.getInstance();
        api.setProviderAndWait(OfrepProvider.constructProvider(OfrepProviderOptions.builder().baseUrl(args[0])
            .headers(ImmutableMap.of("Authorization", ImmutableList.of("Bearer " + args[1]))).build()));
        for (var lines = new Scanner(System.in); lines.hasNextLine();) {
            var got = ask(api.getClient(), JSON.readTree(lines.nextLine()));
            Object value = got.getValue() instanceof Value ? ((Value) got.getValue()).asStructure().asObjectMap() : got.getValue();
            System.out.println(JSON.writeValueAsString(Map.of("value", value,
                "code", got.getErrorCode() == null ? "" : got.getErrorCode().name(), "detail", String.valueOf(got.getErrorMessage()))));
        }
        api.shutdown();
    }

    private static FlagEvaluationDetails<?> ask(Client client, JsonNode question) {
        var about = new ImmutableContext("user-1");
        String key = question.get("key").asText();
        JsonNode inCode = question.get("default");
        switch (question.get("type").asText()) {
            case "boolean": return client.getBooleanDetails(key, inCode.asBoolean(), about);
            case "string": return client.getStringDetails(key, inCode.asText(), about);
            case "integer": return client.getIntegerDetails(key, inCode.asInt(), about);
            case "float": return client.getDoubleDetails(key, inCode.asDouble(), about);
            default: return client.getObjectDetails(key, Value.objectToValue(JSON.convertValue(inCode, Map.class)), about);
        }
    }
}
