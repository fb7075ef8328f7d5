import{lb as o,mb as r}from"./chunk-ZXDT3Q3I.js";import"./chunk-APAAW2RJ.js";export{r as findMentions,o as listSegments};
