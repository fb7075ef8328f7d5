package example;

import org.springframework.boot.test.autoconfigure.web.servlet.WebMvcTest;

@WebMvcTest(Cases.class)
class Boot3WebMvcTest extends WebMvcSlice {}
