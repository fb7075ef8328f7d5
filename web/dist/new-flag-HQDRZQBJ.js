import{a as o,b as r,c as m,d as p}from"./chunk-5ZVUCCQG.js";import"./chunk-B5CV7KJO.js";import"./chunk-OPT77KWD.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
