package example;

import static org.assertj.core.api.Assertions.assertThat;
import static org.springframework.test.web.servlet.request.MockMvcRequestBuilders.get;

import com.github.hoistflags.TestFlags;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.context.annotation.Import;
import org.springframework.test.web.servlet.MockMvc;

/** The test for {@code @WebMvcTest}, whose package depends on the version of Spring Boot. */
@Import(Background.class)
abstract class WebMvcSlice {
  @Autowired MockMvc mvc;
  @Autowired TestFlags testFlags;

  @Test
  void testMode_servesDefaultsAndValuesOfTest() throws Exception {
    assertThat(mvc.perform(get("/callable")).andReturn().getAsyncResult(60_000)).isEqualTo("false");
    testFlags.set("callable", true);
    assertThat(mvc.perform(get("/callable")).andReturn().getAsyncResult(60_000)).isEqualTo("true");
  }
}
