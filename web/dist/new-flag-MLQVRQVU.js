import{a as o,b as r,c as m,d as p}from"./chunk-OL4YGGDU.js";import"./chunk-6H3UPQAT.js";import"./chunk-5G5HPH4Y.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
