package example;

import com.github.hoistflags.Context;
import com.github.hoistflags.Details;
import com.github.hoistflags.HoistClient;
import org.springframework.http.MediaType;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;

/** Evaluates the flag new-checkout, and reports purchases for experiments. */
@RestController
class CheckoutController {
  private final HoistClient flags;

  CheckoutController(HoistClient flags) {
    this.flags = flags;
  }

  @GetMapping(path = "/", produces = MediaType.TEXT_PLAIN_VALUE)
  String show(@RequestParam(defaultValue = "ann") String user) {
    Context visitor = Context.builder(user).set("email", user + "@shop.example").build();
    Details<Boolean> checkout = flags.getBooleanDetails("new-checkout", false, visitor);
    return "%s: new checkout is %s (%s, variant %s)%n"
        .formatted(user, checkout.value(), checkout.reason(), checkout.variant());
  }

  @PostMapping("/")
  String buy(@RequestParam(defaultValue = "ann") String user) {
    flags.track("purchase", Context.of(user), 20);
    return "thank you\n";
  }
}
