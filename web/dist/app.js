import"./chunk-7QDJ7JL5.js";
