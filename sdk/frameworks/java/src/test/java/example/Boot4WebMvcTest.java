package example;

import org.springframework.boot.webmvc.test.autoconfigure.WebMvcTest;

@WebMvcTest(Cases.class)
class Boot4WebMvcTest extends WebMvcSlice {}
