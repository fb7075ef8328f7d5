import"./chunk-YRFWRFPL.js";
