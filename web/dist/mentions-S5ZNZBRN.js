import{lb as o,mb as r}from"./chunk-6H3UPQAT.js";import"./chunk-5G5HPH4Y.js";export{r as findMentions,o as listSegments};
