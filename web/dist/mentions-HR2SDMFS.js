import{lb as o,mb as r}from"./chunk-A34NHHV3.js";import"./chunk-7QDJ7JL5.js";export{r as findMentions,o as listSegments};
